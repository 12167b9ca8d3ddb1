/** What follows from having data. Every rule that treats a unit with data differently reads a column of this table. */

/** The rules for one kind of unit. */
export type DataPolicy = {
  /** Its data binds it to its machine: `apply` gives it no spare, and a rebalance does not move it. */
  readonly isBound: boolean
  /** It moves like any other unit and leaves its data behind, although nobody has said that it may. */
  readonly isUnprotected: boolean
  /**
   * An earlier version starts on its data only with `--downgrade` or `AutoRollback=yes`. So `apply` writes
   * `AutoRollback=no` by default: only a line of the user's may give that consent.
   */
  readonly guardsDowngrade: boolean
  /** No deadline ends a slow start by default, because a database may replay its log for a long time. */
  readonly mayStartSlowly: boolean
}

// biome-ignore format: a table
const dataPolicies = {
  /** No data. */
  none:       { isBound: false, isUnprotected: false, guardsDowngrade: false, mayStartSlowly: false },
  /** `Sticky=yes`. The unit has data even if its text names none. */
  sticky:     { isBound: true,  isUnprotected: false, guardsDowngrade: true,  mayStartSlowly: true },
  /** Data, and no `Sticky=`. `apply` makes such a unit sticky, but `start` stores it as it is. */
  plain:      { isBound: true,  isUnprotected: true,  guardsDowngrade: true,  mayStartSlowly: false },
  /** A global unit is never sticky, but has data on each of its machines. */
  global:     { isBound: true,  isUnprotected: false, guardsDowngrade: true,  mayStartSlowly: true },
  /** `Sticky=no`: the data may be left behind. It may also be on shared storage, so this is no consent to a downgrade. */
  disposable: { isBound: false, isUnprotected: false, guardsDowngrade: true,  mayStartSlowly: false },
} as const satisfies Record<string, DataPolicy>

/** The facts that choose a row. `sticky` is the value of `Sticky=`. */
type DataFacts = { readonly hasData: boolean; readonly sticky: boolean | undefined; readonly isGlobal: boolean }

/** The row of the table for a unit. */
export function dataPolicyOf({ hasData, sticky, isGlobal }: DataFacts): DataPolicy {
  if (!hasData && sticky !== true) return dataPolicies.none
  if (sticky === false) return dataPolicies.disposable
  if (isGlobal) return dataPolicies.global
  return sticky ? dataPolicies.sticky : dataPolicies.plain
}

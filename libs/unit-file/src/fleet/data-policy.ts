/** What follows from having data. Every rule that treats a unit with data differently reads a column of this table. */

/** The rules for one kind of unit. */
export type DataPolicy = {
  /** Its data binds it to its machine: `apply` gives it no spare, and a rebalance does not move it. */
  readonly isBound: boolean
  /** It moves like any other unit and leaves its data behind, although nobody has said that it may. */
  readonly isUnprotected: boolean
  /** An earlier version starts on its data only with `--downgrade` or `AutoRollback=yes`. */
  readonly guardsDowngrade: boolean
  /** `apply` writes `AutoRollback=no`. */
  readonly haltsByDefault: boolean
  /** `apply` does not let a slow start be killed, because a database may replay its log for a long time. */
  readonly mayStartSlowly: boolean
}

// biome-ignore format: a table
const dataPolicies = {
  /** No data. */
  none:       { isBound: false, isUnprotected: false, guardsDowngrade: false, haltsByDefault: false, mayStartSlowly: false },
  /** `Sticky=yes`. The unit has data even if its text names none. */
  sticky:     { isBound: true,  isUnprotected: false, guardsDowngrade: true,  haltsByDefault: true,  mayStartSlowly: true },
  /** Data, and no `Sticky=`. `apply` makes such a unit sticky, but `start` stores it as it is. */
  plain:      { isBound: true,  isUnprotected: true,  guardsDowngrade: true,  haltsByDefault: true,  mayStartSlowly: true },
  /** A global unit is never sticky, but has data on each of its machines. */
  global:     { isBound: true,  isUnprotected: false, guardsDowngrade: true,  haltsByDefault: false, mayStartSlowly: true },
  /** `Sticky=no`: the data may be left behind. */
  disposable: { isBound: false, isUnprotected: false, guardsDowngrade: true,  haltsByDefault: false, mayStartSlowly: false },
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

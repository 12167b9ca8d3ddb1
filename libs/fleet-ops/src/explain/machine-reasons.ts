/** What machines say to a unit: equal answers together, so that a thousand machines take a few lines. */
import { type Explanation, verdictText } from '@cluster/scheduler'
import { createFileLines, type FileLine, type Sources } from '../files/unit-source.ts'

/** What one machine says. */
export type MachineReason = {
  readonly machineId: string
  readonly fits: boolean
  /** Name of the rule that decided; programs go by it. */
  readonly rule: string
  /** The same for a person. */
  readonly text: string
  /** The line of the unit file that decided; absent where none did. */
  readonly line?: FileLine | undefined
}

/** Machines that say the same: one rule, one wording in the unit files. */
export type ReasonGroup = {
  readonly fits: boolean
  readonly rule: string
  /** At least one. */
  readonly reasons: readonly MachineReason[]
}

/** What machines say, with the lines that decided. */
export function reasonsOf({ unit, machines }: Explanation, sources: Sources): readonly MachineReason[] {
  const lineOf = createFileLines(sources)
  return machines.map(({ machine, verdict }) => ({
    machineId: machine,
    fits: verdict.kind === 'fits',
    rule: verdict.kind,
    text: verdictText(verdict),
    line: lineOf(unit, verdict),
  }))
}

/** Of one rule at most this many wordings are told apart; more are one group. */
const wordingsMax = 3

/** Groups, first those that fit, then by size; machines stay in order. */
export function groupReasons(reasons: readonly MachineReason[]): readonly ReasonGroup[] {
  const byRule = groupBy(reasons, ({ fits, rule, line, text }) => `${fits} ${rule} ${line?.text ?? text}`)
  return byRule
    .flatMap((group) => {
      const byText = groupBy(group, ({ text }) => text)
      return byText.length <= wordingsMax ? byText : [group]
    })
    .flatMap((group) => {
      const [first] = group
      return first === undefined ? [] : [{ fits: first.fits, rule: first.rule, reasons: group }]
    })
    .sort((one, other) => Number(other.fits) - Number(one.fits) || other.reasons.length - one.reasons.length)
}

/** Items with equal keys together, groups in the order of their first items. */
export function groupBy<Item>(items: readonly Item[], keyOf: (item: Item) => string): readonly (readonly Item[])[] {
  const groups = new Map<string, Item[]>()
  for (const item of items) {
    const key = keyOf(item)
    const group = groups.get(key)
    if (group === undefined) groups.set(key, [item])
    else group.push(item)
  }
  return [...groups.values()]
}

/** `1 machine`, `3 machines`. */
export const pluralize = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`

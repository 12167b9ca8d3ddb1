/** One step of a remedy. Machines are named by their full ID. */
export type RemedyStep = {
  /** Advice. With a command, it says when or why to run that. */
  readonly text?: string | undefined
  /** The machine on which to run the command; absent if any will do. */
  readonly machine?: string | undefined
  /** A shell command that fixes or explains the problem. */
  readonly command?: string | undefined
}

/** What an operator can do about a problem. In a `ClusterProblem`, the first step can always be undone. */
export type Remedy = RemedyStep & {
  /** What to do if the first step does not help. It may be irreversible. */
  readonly lastResort?: RemedyStep | undefined
}

/** The steps of a remedy, in order. */
export const remedySteps = ({ lastResort, ...first }: Remedy): readonly RemedyStep[] =>
  lastResort === undefined ? [first] : [first, lastResort]

/** A remedy in one line: `on m1: fleetctl backup --nightly`. */
export const describeRemedy = (remedy: Remedy): string =>
  remedySteps(remedy)
    .map(({ text, machine, command }) => [text, machine && `on ${machine}`, command].filter(Boolean).join(': '))
    .join('; ')

/** The remedy with another name for each machine ID in its commands. */
export const withMachineArguments = (remedy: Remedy, argumentOf: (id: string) => string): Remedy => ({
  ...remedy,
  command: remedy.command?.replaceAll(/(?<= )[\da-f]{32}(?= |$)/g, (id) => argumentOf(id)),
  ...(remedy.lastResort && { lastResort: withMachineArguments(remedy.lastResort, argumentOf) }),
})

/** The subcommands and flags of fleetctl that give up a machine, a member, a unit or data. */
const irreversibleWords = [
  ...['revoke', 'replace', 'forget'].map((verb) => ['machine', verb]),
  ...['recover', 'restore', 'rejoin'].map((verb) => ['cluster', verb]),
  ['store', 'remove'],
  ['data', 'restore'],
  ['data', 'remove'],
  ['fleetctl', 'destroy'],
  ['--force'],
  ['--leave-data'],
]

function isIrreversible({ command = '' }: RemedyStep): boolean {
  const words = command.split(' ')
  return irreversibleWords.some((run) =>
    words.some((_, at) => run.every((word, offset) => words[at + offset] === word)),
  )
}

/** Puts a harmless step before a remedy that begins with an irreversible one. Every problem's remedy passes here. */
export function withReversibleFirstStep(remedy: Remedy): Remedy {
  const { lastResort, ...first } = remedy
  if (!isIrreversible(first)) return remedy
  return { text: 'look for the cause first', machine: first.machine, command: 'fleetctl doctor', lastResort: first }
}

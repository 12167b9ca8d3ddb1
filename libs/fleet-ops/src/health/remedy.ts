/** What an operator can do about a problem. Machines are named by their full ID. */
export type Remedy = {
  /** Advice. With a command, it says when or why to run that. */
  readonly text?: string | undefined
  /** The machine on which to run the command; absent if any will do. */
  readonly machine?: string | undefined
  /** A shell command that fixes or explains the problem. */
  readonly command?: string | undefined
}

/** A remedy in one line: `on m1: fleetctl backup --nightly`. */
export const describeRemedy = ({ text, machine, command }: Remedy): string =>
  [text, machine && `on ${machine}`, command].filter(Boolean).join(': ')

/** The remedy with another name for each machine ID in its command. */
export const withMachineArguments = (remedy: Remedy, argumentOf: (id: string) => string): Remedy => ({
  ...remedy,
  command: remedy.command?.replaceAll(/(?<= )[\da-f]{32}(?= |$)/g, (id) => argumentOf(id)),
})

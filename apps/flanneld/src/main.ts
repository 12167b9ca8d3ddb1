/** Entry point of flanneld: starts the daemon or runs a command, and loads only the code for that. */
import { createProcessIo } from '@cluster/cli'
import { describeError } from '@cluster/prelude'
import { commandTable } from './command-table.ts'
import { readFlags } from './flags.ts'
import { versionText } from './version.ts'

// Created first: from here on, a log that cannot be written does not end the process.
const io = createProcessIo(process)

/** Lets the process end by itself with this code, so that output is flushed. */
const endWith = (code: number): void => {
  process.exitCode = code
}

const complain = ({ message, remedy }: { readonly message: string; readonly remedy: string }, code: number): void => {
  process.stderr.write(`flanneld: ${message}\nflanneld: ${remedy}\n`)
  endWith(code)
}

async function main(): Promise<void> {
  const argv = process.argv.slice(2)
  const outcome = readFlags(argv, process.env, commandTable, versionText(process))
  switch (outcome.kind) {
    case 'print':
      io.stdout.write(outcome.text)
      return
    case 'usage':
      return complain(outcome, 2)
    case 'refused':
      return complain(outcome, 1)
    case 'command':
      return endWith(await (await import('./flanneld.ts')).runFlanneldCommand(argv, io))
    case 'run':
      return (await import('./daemon.ts')).runAsDaemon(outcome.settings, outcome.warnings)
    default:
      return outcome satisfies never
  }
}

main().catch((error: unknown) => {
  for (const line of describeError(error)) process.stderr.write(`flanneld: ${line}\n`)
  endWith(1)
})

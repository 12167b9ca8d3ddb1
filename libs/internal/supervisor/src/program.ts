import { describeError } from '@cluster/prelude'
import { runProcessSupervisor } from './run-supervisor.ts'

/** The main function of the supervisor's process: `node program.js DIRECTORY`. It outlives the program that started it. */
export function runSupervisorProgram(): void {
  // A log that cannot be written, as on a full disk, must not end the units.
  process.stderr.on('error', () => undefined)
  // Without a listener, this signal opens Node's inspector.
  process.on('SIGUSR1', () => undefined)

  const [, , directory] = process.argv
  if (directory === undefined) {
    process.stderr.write('usage: supervisor DIRECTORY\n')
    process.exitCode = 2
  } else {
    runProcessSupervisor(directory).catch((error: unknown) => {
      for (const line of describeError(error)) process.stderr.write(`${line}\n`)
      process.exitCode = 1
    })
  }
}

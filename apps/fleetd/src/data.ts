/** The entry point of fleet-data, which runs restic for backups, moves and restores. See docs/backups.md. */
import { once } from 'node:events'
import { hostname } from 'node:os'
import { createInterface } from 'node:readline'
import {
  discardJournal,
  failureOf,
  machinePorts,
  runBackup,
  runCopyTask,
  runResticForOperator,
  runTask,
} from '@cluster/backup'
import { systemClock as clock } from '@cluster/prelude'
import type { DataFailure, DataTask } from '@cluster/rollout'
import { version } from './version.ts'

const usage = `Usage: fleet-data restic ENVIRONMENT-FILE ARGUMENT...
Runs restic with the variables of a restic.env. fleetd uses the commands "backup", "task", "copies" and "discard".`

const stop = new AbortController()
const common = { ...machinePorts, clock, signal: stop.signal, hostName: hostname() }

/** Prints one line, because the event of a failed run quotes only the last line of its log. */
function report({ text, hint }: DataFailure): number {
  console.error(hint === undefined ? text : `${text}; ${hint}`)
  return 1
}

function stopOnSignals(text: string): void {
  for (const name of ['SIGTERM', 'SIGINT']) process.on(name, () => stop.abort(new Error(text)))
}

async function backup(job: string, environmentFile: string): Promise<number> {
  stopOnSignals('the backup was stopped')
  const { failure } = await runBackup({ ...common, job, environmentFile, say: console.log })
  return failure === undefined ? 0 : report(failure)
}

/** Reads the task from the first line of the input. The end of the input stops it. */
async function task(job: string): Promise<number> {
  stopOnSignals('the task was stopped')
  for (const output of [process.stdout, process.stderr]) output.on('error', () => undefined)
  const input = createInterface(process.stdin).on('close', () => stop.abort(new Error('fleetd has stopped the task')))
  const [line] = await once(input, 'line', { signal: stop.signal })
  const given: DataTask = JSON.parse(line)
  const context = { ...common, job, set: given.set, environmentFile: given.environmentFile, say: console.error }
  const result = await runTask(context, given).catch((error: unknown) => ({ failure: failureOf(error) }))
  console.log(JSON.stringify(result))
  process.stdin.destroy()
  return result.failure === undefined ? 0 : 1
}

/** Reads the task from the first line of the input. A deletion goes on after the end of the input. */
async function copies(): Promise<number> {
  const [line] = await once(createInterface(process.stdin), 'line')
  process.stdin.destroy()
  console.log(JSON.stringify(await runCopyTask(common, JSON.parse(line))))
  return 0
}

async function main([command, first, ...rest]: readonly string[]): Promise<number> {
  if (command === 'backup' && first !== undefined && rest[0] !== undefined) return backup(first, rest[0])
  if (command === 'task' && first !== undefined) return task(first)
  if (command === 'copies') return copies()
  if (command === 'discard' && first !== undefined) {
    discardJournal(first)
    return 0
  }
  if (command === 'restic' && first !== undefined)
    return runResticForOperator({ ...common, environmentFile: first }, rest)
  if (command === '--version') {
    console.log(`fleet-data version ${version}`)
    return 0
  }
  console[command === '--help' ? 'log' : 'error'](usage)
  return command === '--help' ? 0 : 2
}

void main(process.argv.slice(2))
  .catch((error: unknown) => report(failureOf(error)))
  .then((code) => (process.exitCode = code))

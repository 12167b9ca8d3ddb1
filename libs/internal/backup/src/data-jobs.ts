/** fleetd's end of the backups. Its sandbox can neither read the data nor mount, so `fleet-data` runs as a unit. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, rmSync } from 'node:fs'
import { basename } from 'node:path'
import { createKeyedSerialQueue, messageOf, tryOrUndefined } from '@cluster/prelude'
import type { BackupOrders, BackupResult, CopyTask, DataTask, DataTaskResult } from '@cluster/rollout'
import * as v from 'valibot'
import { runCommand } from './adapters/command.ts'
import { findAbandonedJournals, jobFiles, readJson, shortNameOf, writeJson } from './job-files.ts'

const runningSchema = v.object({
  pid: v.number(),
  atMs: v.number(),
  wantsPause: v.optional(v.boolean()),
  hasPauseBegun: v.optional(v.boolean()),
})

/**
 * Implements `DataJobs` of `@cluster/fleet`.
 * @param program the command line that starts `fleet-data`
 * @param root as in `Host`
 */
export function createDataJobs(program: readonly string[], root = '') {
  const enqueue = createKeyedSerialQueue()
  const readLivingRun = (job: string) => {
    const running = v.parse(v.optional(runningSchema), readJson(jobFiles(job, root).running))
    return running !== undefined && existsSync(`/proc/${running.pid}`) ? running : undefined
  }
  return {
    async writeOrders(job: string, orders: BackupOrders | undefined): Promise<void> {
      const files = jobFiles(job, root)
      if (orders !== undefined) return writeJson(files.orders, orders)
      for (const path of [files.orders, files.result, files.running]) rmSync(path, { force: true })
    },
    async readResult(job: string): Promise<unknown> {
      const files = jobFiles(job, root)
      const running = v.parse(v.optional(runningSchema), readJson(files.running))
      if (running === undefined || existsSync(`/proc/${running.pid}`)) return readJson(files.result)
      const hint = `see why: fleetctl journal ${job}`
      const failure = { kind: 'failed', text: 'the backup was killed', hint } as const
      return { endedAtMs: running.atMs, failure } satisfies BackupResult
    },
    isPauseWanted: async (job: string): Promise<boolean> => readLivingRun(job)?.wantsPause === true,
    hasPauseBegun: async (job: string): Promise<boolean> => readLivingRun(job)?.hasPauseBegun === true,
    async runCopyTask(task: CopyTask, signal: AbortSignal): Promise<unknown> {
      const { stdout, stderr } = await runProgram(
        ['--description=Copies of data'],
        [...program, 'copies'],
        task,
        signal,
      )
      if (stdout === '') throw new Error(`fleet-data has ended without a result: ${stderr.trim().slice(-500)}`)
      return JSON.parse(stdout)
    },
    run: (job: string, task: DataTask, signal: AbortSignal): Promise<unknown> =>
      enqueue(shortNameOf(job), () => runTask(program, job, task, signal)),
    async discardStaging(transferringJobs: readonly string[], signal: AbortSignal): Promise<void> {
      // Each deletion is queued at once, so that it precedes the tasks of a transfer that begins later.
      const queue = (journal: string) => enqueue(basename(journal, '.json'), () => discard(program, journal, signal))
      await Promise.all(findAbandonedJournals(transferringJobs, root).map(queue))
    },
  }
}

/** A verification has a /var/tmp that systemd deletes with the unit, and it yields to the machine's units. */
const verificationProperties = [
  'PrivateTmp=yes',
  ...['CPUWeight=20', 'IOWeight=20', 'IOSchedulingClass=best-effort', 'IOSchedulingPriority=7'],
  ...['MemoryMax=50%', 'OOMScoreAdjust=1000'],
]

async function runTask(program: readonly string[], job: string, task: DataTask, signal: AbortSignal) {
  const unit = `fleet-data-${shortNameOf(job)}.service`
  await runCommand(['systemctl', 'stop', '--', unit])
  signal.throwIfAborted()
  const isVerification = task.action === 'verify'
  const options = [
    `--unit=${unit}`,
    `--description=${isVerification ? 'Verification of the backup' : 'Transfer of the data'} of ${task.set.unit}`,
    ...['KillMode=mixed', ...(isVerification ? verificationProperties : [])].map((each) => `--property=${each}`),
  ]
  const output = await runProgram(options, [...program, 'task', job], task, signal)
  const text = `fleet-data has ended without a result: ${output.stderr.trim().slice(-500) || 'it was killed'}`
  const failed: DataTaskResult = { failure: { kind: 'failed', text, hint: 'run the command again' } }
  return tryOrUndefined((): unknown => JSON.parse(output.stdout)) ?? failed
}

async function discard(program: readonly string[], journal: string, signal: AbortSignal): Promise<void> {
  // The unit of the job's tasks, so that the deletion never runs beside a task of an earlier or a later fleetd.
  const unit = `fleet-data-${basename(journal, '.json')}.service`
  await runCommand(['systemctl', 'stop', '--', unit])
  signal.throwIfAborted()
  const options = [`--unit=${unit}`, '--description=Deletion of the files of an ended restore']
  const { stderr } = await runProgram(options, [...program, 'discard', journal], {}, signal)
  if (stderr !== '' && existsSync(journal))
    throw new Error(`cannot delete the files of an ended restore: ${stderr.trim().slice(-500)}`)
}

/** Runs `fleet-data` as a transient unit, with the task as the first line of its input. */
async function runProgram(options: readonly string[], argv: readonly string[], task: unknown, signal: AbortSignal) {
  const child = spawn('systemd-run', ['--quiet', '--collect', '--wait', '--pipe', ...options, '--', ...argv])
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const)
    child[name].setEncoding('utf8').on('data', (text: string) => (output[name] = (output[name] + text).slice(-500_000)))
  // The program stops at the end of its input, and so also when fleetd dies.
  const stop = (): void => void child.stdin.destroy()
  signal.addEventListener('abort', stop)
  child.stdin.on('error', () => undefined).write(`${JSON.stringify(task)}\n`)
  await once(child, 'close').catch((error: unknown) => {
    output.stderr += messageOf(error)
  })
  signal.removeEventListener('abort', stop)
  signal.throwIfAborted()
  return output
}

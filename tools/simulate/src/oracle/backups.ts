/** Checks backups, and the commands that move and restore data. These are parts of `data`, `agreement` and `settling`. */
import { backupPassword } from '../operator/script.ts'
import {
  type Command,
  commandsSince,
  findMachine,
  hasFaultSince,
  isConnected,
  isServing,
  lastChangeMs,
  namesExactly,
  type Observation,
  ranAlone,
} from './observation.ts'
import { isTransferring, queryData, queryJson } from './outputs.ts'
import { hasChosenData, restoresOf } from './restores.ts'

/** Only a former home that is out of the cluster cannot know that its copy is no longer the unit's data. */
export function checkSaved(observation: Observation, machine: string, units: readonly string[]): void {
  if (!isConnected(observation, findMachine(observation, machine))) return
  for (const unit of units) {
    const last = observation.processes.findLast((each) => each.unit === unit && each.readyMs !== undefined)
    if (
      last !== undefined &&
      last.machine !== machine &&
      isServing(last) &&
      isConnected(observation, findMachine(observation, last.machine))
    )
      observation.report('data', 'former-home-saves', `${machine} saves ${unit}, which runs on ${last.machine}`)
  }
}

export function checkBackupCommand(observation: Observation, command: Command): void {
  const { processes, snapshots, report } = observation
  const { name, argv, exit, startMs, output = '' } = command
  const line = `"${argv.join(' ')}"`
  if (output.includes(backupPassword)) report('data', 'password-shown', `${line} prints the password of the backups`)
  if (exit !== 0 || !ranAlone(observation, command)) return
  if (name === 'destroy' && !argv.includes('--have-backup-password') && hasBackupPassword(observation, command))
    report('data', 'password-deleted', `${line} deletes the password of the backups`)
  const before = observation.commands[observation.commands.indexOf(command) - 1]
  const hasBackup = before?.name === 'data backup' && before.output?.includes('is backed up') === true
  const passwords = new Set(snapshots.map(({ access }) => access.password))
  if (name === 'secret set' && hasBackup && /restic\.env: version \d+ is stored\n/.test(output) && passwords.size === 1)
    report('data', 'password-replaced', `${line} replaces the password of the backups by another one`)
  if (name === 'data backup' && !hasFaultSince(observation, startMs) && !snapshots.some(({ atMs }) => atMs >= startMs))
    report('agreement', 'backup-not-done', `${line} has succeeded without a new snapshot`)
  if (name === 'data verify' && !isVerifiedSince(observation, startMs))
    report('agreement', 'verification-not-done', `${line} has succeeded, but no machine has restored a snapshot since`)
  if (name !== 'data restore' || hasFaultSince(observation, startMs)) return
  const own = processes.filter((each) => each.data !== undefined && namesExactly(command, each.unit))
  const isRestored = own.some((each) => each.startMs >= startMs && hasChosenData(observation, command, each))
  if (!isRestored && own.some(({ endMs }) => endMs === undefined))
    report('agreement', 'restore-not-done', `${line} has succeeded, but the unit runs on other data`)
}

const isVerifiedSince = ({ machines }: Observation, sinceMs: number): boolean =>
  machines.some(({ verified }) => verified.some(({ atMs }) => atMs >= sinceMs))

/** Whether the command names an application that has been applied with `restic.env`, which nothing has removed since. */
function hasBackupPassword(observation: Observation, destroy: Command): boolean {
  const folder = destroy.argv.find((word) => word.endsWith('/'))
  const earlier = commandsSince(observation, 0, 'secret set', 'destroy', 'apply').filter(
    (each) => each !== destroy && each.argv.some((word) => word === folder || word === `${folder}restic.env`),
  )
  const since = earlier.slice(earlier.findLastIndex(({ argv }) => argv.includes('--have-backup-password')) + 1)
  const succeeded = since.filter(({ exit }) => exit === 0)
  return succeeded.some(({ argv }) => argv.includes(`${folder}restic.env`)) && succeeded.at(-1)?.name === 'apply'
}

/** Compares `data list` with the machines and with the repository. */
export async function checkDataList(observation: Observation): Promise<void> {
  const { processes, snapshots, nowMs, detectionMs, report } = observation
  for (const entry of await queryData(observation)) {
    const { name, units, backup } = entry
    if (JSON.stringify(entry).includes(backupPassword))
      report('data', 'password-shown', 'data list has the password of the backups')
    if (backup?.latest && !snapshots.some(({ id, isComplete }) => id === backup.latest?.id && isComplete))
      report('agreement', 'data-list-snapshot', `the last backup of ${name} is no complete snapshot`)
    const { snapshot, machine: verifier } = backup?.verified ?? {}
    if (snapshot && !findMachine(observation, verifier)?.verified.some(({ id }) => id === snapshot.id))
      report('agreement', 'verified-unobserved', `${name} counts as verified, but that machine has not restored it`)
    for (const each of isTransferring(entry) ? [] : processes.filter(isServing)) {
      const machine = findMachine(observation, each.machine)
      const isSteady = isConnected(observation, machine) && nowMs() - lastChangeMs(each) > detectionMs
      if (isSteady && each.data?.place === name && units.includes(each.unit) && entry.machine !== machine?.id)
        report('agreement', 'data-list-machine', `${each.unit} has ${name} on ${each.machine}, unlike "data list"`)
    }
  }
}

/** No task takes longer, once the faults have ended. */
const phaseMsMax = 25_000

/** The default `ReadyTimeoutSec=`, the margin of the leader, and the time to notice both. */
const trialMsMax = 245_000

/** After the faults, each transfer ends or says what it waits for, and the units run unless a restore has failed. */
export async function checkTransfersEnd(observation: Observation, repairedMs: number): Promise<void> {
  const { processes, nowMs, detectionMs, report } = observation
  const entries = await queryData(observation)
  const files = entries.length === 0 ? [] : ((await queryJson(observation, 'list-unit-files')) ?? [])
  for (const entry of entries) {
    const { unit = '', transfer, units = [] } = entry.backup ?? {}
    if (transfer === undefined || nowMs() - Math.max(transfer.sinceMs, repairedMs) < phaseMsMax) continue
    const { kind, phase, to } = transfer
    // The time of a task counts from the end of the jobs, and of the servers that use their `TimeoutStopSec=`.
    const waitsForProcess = processes.some(
      (each) =>
        (each.isJob || each.stopMs !== undefined) &&
        units.includes(each.unit) &&
        (each.endMs ?? Infinity) > nowMs() - phaseMsMax,
    )
    if (isTransferring(entry)) {
      const hasMachine = phase === 'switch' || isConnected(observation, findMachine(observation, to))
      const isOnTrial = phase === 'trial' && nowMs() - transfer.sinceMs < trialMsMax
      if (phase !== 'admission' && !isOnTrial && !waitsForProcess && hasMachine)
        report('settling', 'transfer-stays', `the ${kind} of ${unit} stays in the phase ${phase}`)
      continue
    }
    if (transfer.keepsStopped && (transfer.isSurvey || restoresOf(observation, unit).length > 0)) continue
    // systemd starts a unit only after the stop of those that are ordered behind it.
    if (processes.some((each) => units.includes(each.unit) && each.stopMs !== undefined && each.endMs === undefined))
      continue
    const home = findMachine(observation, entry.machine)
    for (const name of entry.units) {
      const last = processes.findLast((each) => each.unit === name && each.machine === home?.name)
      const isLaunched = files.some((each) => each.unit === name && each.targetState === 'launched')
      const isDown = last?.stopMs !== undefined && nowMs() - (last.endMs ?? Infinity) > detectionMs
      const { wasStopped, missingData } = home?.systemd.runtimeOf(name) ?? {}
      if (isLaunched && isDown && isConnected(observation, home) && wasStopped && missingData === undefined)
        report('settling', 'stays-stopped', `${name} is still stopped, although its ${kind} is ${phase}`)
    }
  }
}

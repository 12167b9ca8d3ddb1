/** Adds an ordinary timer and a oneshot for each set of companions with `Backup=`. See docs/backups.md. */
import { groupBy } from '@cluster/prelude'
import {
  describeUnit,
  parseCalendar,
  readBackupSettings,
  readFleetSettings,
  readOptionsOrEmpty,
  readRequirements,
  secretsPlaceholder,
} from '@cluster/unit-file/internal'
import { backupJobOf, backupSecretName, excludesAny, isBackupUnit } from '../data/backup-set.ts'
import { groupOf } from '../steps.ts'
import { isFleetKey, isInstantiated } from './draft.ts'
import type { PlacedDraft } from './placement.ts'
import { errorAt, type LineFinder, type SourceProblem } from './problem.ts'

type Context = { readonly lineOf: LineFinder; readonly problems: SourceProblem[] }

const optionKeys = ['BackupMode', 'BackupKeep', 'BackupPauseSec']

/** The drafts, and the units of their backups. */
export function withBackupUnits(drafts: readonly PlacedDraft[], context: Context): readonly PlacedDraft[] {
  for (const { name, path } of drafts.filter(({ name }) => isBackupUnit(name)))
    context.problems.push(errorAt({ path, line: 1 }, `the name ${name} is reserved for backups`, 'rename the file'))
  const sets = groupBy(drafts, ({ name, companions }) => companions[0] ?? groupOf(name))
  return [...drafts, ...[...sets.values()].flatMap((set) => backupUnitsOf(set, context))]
}

const settingsOf = ({ name, options }: PlacedDraft) => readBackupSettings(name, options)
const hasKey = ({ options }: PlacedDraft, key: string): boolean => options.some((option) => isFleetKey(option, key))

function backupUnitsOf(set: readonly PlacedDraft[], { lineOf, problems }: Context): readonly PlacedDraft[] {
  const before = problems.length
  const refuse = (draft: PlacedDraft, key: string, message: string, remedy: string): void =>
    void problems.push(errorAt(lineOf(draft, `${key}=`), message, remedy))
  const configured = set.filter((draft) => settingsOf(draft).schedule !== undefined)
  const owner = configured.find(({ name }) => !isInstantiated(name) || name === groupOf(name)) ?? configured[0]
  for (const draft of set.filter((each) => !configured.includes(each))) {
    const keys = owner === undefined ? [...optionKeys, 'BackupExclude'] : optionKeys
    for (const key of keys.filter((each) => hasKey(draft, each)))
      refuse(draft, key, `${key}= works only beside Backup=`, 'add Backup=daily, or remove the line')
  }
  if (owner === undefined) return []

  const { name, options, path } = owner
  const { schedule = '' } = settingsOf(owner)
  const places = set.flatMap((draft) => describeUnit(draft).data.places)
  const excludes = set.flatMap((draft) => settingsOf(draft).excludes.map((word) => ({ draft, word })))
  const comparable = (draft: PlacedDraft): string => JSON.stringify({ ...settingsOf(draft), excludes: [] })
  if (parseCalendar(schedule) === undefined) {
    const remedy = 'write a calendar expression as for OnCalendar=, such as daily or 03:30'
    refuse(owner, 'Backup', `“${schedule}” is not a valid value of Backup=`, remedy)
  } else if (readRequirements(name, options).global) {
    const remedy = 'write a template with one instance for each machine, or a timer of your own'
    refuse(owner, 'Backup', 'Backup= cannot be used with Global=, because each machine has other data', remedy)
  } else if (places.length === 0) {
    const remedy = 'name its data with StateDirectory=, a volume or a mounted path, or remove the line'
    refuse(owner, 'Backup', `${name} and its companions have no data that Backup= could save`, remedy)
  } else if (!owner.isAnchored || readFleetSettings(name, options).sticky === false) {
    const message = 'Backup= cannot be used with Sticky=no: after a move it would save an empty directory'
    refuse(owner, 'Backup', message, 'remove Sticky=no')
  } else if (name !== groupOf(name)) {
    refuse(owner, 'Backup', 'Backup= cannot differ between instances', `move the line to ${groupOf(name)}`)
  } else if (isInstantiated(name) && set.some((draft) => !isInstantiated(draft.name))) {
    const single = set.find((draft) => !isInstantiated(draft.name) && !draft.path.endsWith('.network'))
    const message = `all instances of ${name} share a machine with ${single?.name}, so they have one backup`
    refuse(owner, 'Backup', message, `move the line to ${single?.path}`)
  }
  for (const other of configured.filter((draft) => comparable(draft) !== comparable(owner))) {
    const message = `${other.name} shares a machine with ${name}, so they have one backup, but their settings differ`
    refuse(other, 'Backup', message, `keep the Backup lines only in ${path}`)
  }
  for (const { draft, word } of excludes.filter(({ word }) => !excludesAny(word, places))) {
    const remedy = 'write the name of a volume, or a path on the machine that the unit keeps data in'
    refuse(draft, 'BackupExclude', `BackupExclude=${word} names no data of ${name} or its companions`, remedy)
  }
  if (problems.length > before) return []

  const job = backupJobOf(name)
  const timer = job.replace(/service$/, 'timer')
  const peer = name.replace('@.', '@%i.')
  const added = {
    path,
    needs: [],
    staysWithData: false,
    isAnchored: true,
    companions: [...owner.companions, job, timer],
  }
  return [
    { ...added, name: job, options: readOptionsOrEmpty(serviceText(peer)) },
    { ...added, name: timer, options: readOptionsOrEmpty(timerText(peer, schedule)) },
  ]
}

// The agent tells the program what to save, so this text does not change with the data.
const serviceText = (unit: string): string => `[Unit]
Description=Backup of ${unit}
[Service]
Type=oneshot
ExecStart=fleet-data backup %n ${secretsPlaceholder}/${backupSecretName}
[X-Fleet]
MachineOf=${unit}
Secret=${backupSecretName}
`

const timerText = (unit: string, schedule: string): string => `[Unit]
Description=Schedule of the backup of ${unit}
[Timer]
OnCalendar=${schedule}
Persistent=true
[X-Fleet]
MachineOf=${unit}
MinReadySec=0
`

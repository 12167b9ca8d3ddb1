/** `fleetctl data`: the data of units, their backups, and restores. Not in the original. */

import {
  booleanFlag,
  type CommandGroup,
  confirm,
  confirmationFlags,
  exitCodes,
  printJson,
  startProgress,
  stringFlag,
} from '@cluster/cli'
import type { FleetBackup, FleetDataCopy } from '@cluster/fleet-api'
import {
  backupProgressText,
  type DataEntry,
  dataMissingFrom,
  describeBackupFailure,
  describeRemovalOf,
  describeStoredCopy,
  describeTransfer,
  describeVerification,
  findActiveTransfer,
  findFailedRestore,
  findMachine,
  findOnlyMachine,
  findUnusedCopies,
  formatAge,
  formatBytes,
  formatUtcMinute,
  isRemovable,
  joinTruncated,
  listData,
  machineArgument,
  machineLabel,
  readKnownMachines,
  readMirror,
  removeCopies,
  renderBackupOutcome,
  renderVerificationOutcome,
  requireBackup,
  requireNames,
  resolveNames,
  runBackup,
  runOperation,
  runVerification,
  shellQuoted,
  shortSnapshotId,
  unknownSnapshotsText,
  verifiedAgeMsOf,
  withMachineLabels,
} from '@cluster/fleet-ops/internal'
import { isClusterError } from '@cluster/prelude'
import type { CommandContext, FleetContext } from '../context.ts'
import { tableFlags, textOrJsonFlag, timeoutFlag, timeoutMsOf, unitCompletionArgs } from '../flags.ts'
import { defineFleetSubcommand } from '../fleet-command.ts'
import {
  printDone,
  printErrorLines,
  printHint,
  printList,
  printStderr,
  printUsage,
  refusal,
} from '../print/messages.ts'
import { renderOutline } from '../print/outline.ts'
import { printAbortedWait } from '../print/progress.ts'
import { requireMachine } from '../shared/machine-arguments.ts'
import { printRemoval } from '../shared/remove-data.ts'
import { askAboutTransfer, transferData } from '../shared/transfers.ts'

const ofOneUnit = { completionsFrom: unitCompletionArgs, quadlet: 'inspect' } as const

const list = defineFleetSubcommand('data', {
  name: 'list',
  summary: 'List the volumes and directories of units, with their backups',
  usage: '[--snapshots] [APPLICATION/ | UNIT]...',
  description:
    'BACKUP is the age of the last good backup, and SIZE its size: one backup covers all units that are tied together.\n' +
    'VERIFIED is the age of the newest backup that another machine has restored as a trial.\n' +
    'Below the table are failures, moves and restores that are under way, and copies that no unit uses.',
  examples: [{ line: 'fleetctl data list --snapshots db', about: 'The IDs for "data restore --snapshot"' }],
  flags: { snapshots: booleanFlag({ help: 'List the snapshots, as of the last good backup' }), ...tableFlags },
  ...ofOneUnit,
  run: async (context, { args, flags }) => {
    const [cluster, copies] = await Promise.all([readMirror(context), flags.snapshots ? [] : listCopies(context, args)])
    // The name of a destroyed unit or application is known by its data.
    const { units } = await (copies.length === 0 ? requireNames : resolveNames)(context, args)
    const { nowMs } = cluster
    const isAsked = (names: readonly string[]) => args.length === 0 || units.some(({ name }) => names.includes(name))
    const backups = (cluster.homes.backups ?? []).filter((backup) => isAsked(backup.units))
    for (const { unit, mayLackSnapshots } of flags.output === 'json' ? [] : backups)
      if (mayLackSnapshots) printStderr(context, `${unit}: ${unknownSnapshotsText}`)
    if (flags.snapshots) return printList(context, flags, snapshotTable(backups, nowMs))
    const entries = listData(cluster).filter((entry) => isAsked(entry.backup?.units ?? entry.units))
    const rows = entries.map((entry) => [
      entry.name,
      // A home may be `ID (replaced)`.
      entry.machine?.replace(/^\S+/, (id) => machineLabel(id, cluster.knownMachines)) || '-',
      joinTruncated(entry.units, 4).replaceAll(', ', ','),
      ...backupCells(entry, nowMs),
      verifiedCell(entry, nowMs),
    ])
    const json = [
      ...entries.map(({ machine = null, application = null, backup = null, ...entry }) => ({
        ...entry,
        ...{ machine, application, backup, copy: null },
      })),
      ...copies.map(({ data: name, machineId: machine, application = null, kind, path, bytes = null, unit }) => ({
        ...{ name, machine, application, units: [], backup: null, isExcluded: false },
        copy: { kind, path, bytes, unit },
      })),
    ]
    printList(context, flags, { heading: ['DATA', 'MACHINE', 'UNITS', 'BACKUP', 'SIZE', 'VERIFIED'], rows, json })
    const notes = flags.output === 'json' ? [] : [...backups.flatMap(notesOf), ...copies.map(noteOfCopy)]
    printStderr(context, ...notes.flatMap((note) => renderOutline([note], cluster.knownMachines)))
    const unused = copies.find(isRemovable)
    const target = unused && `${shellQuoted(unused.unit)} ${machineArgument(unused.machineId, cluster.knownMachines)}`
    printHint(context, target && `To delete an unused copy: fleetctl data remove ${target}`)
    const isExposed = entries.some(({ backup }) => backup === undefined)
    printHint(context, isExposed ? 'To back data up, add Backup=daily to [X-Fleet] of its unit, and apply' : undefined)
    return exitCodes.done
  },
})

function backupCells({ name, backup, isExcluded }: DataEntry, nowMs: number): readonly [string, string] {
  if (backup === undefined || isExcluded) return [isExcluded ? 'excluded' : 'none', '-']
  if (backup.latest === undefined || dataMissingFrom(backup.latest, backup).includes(name)) return ['none yet', '-']
  const { atMs, bytes } = backup.latest
  return [`${formatAge(nowMs - atMs)} ago`, bytes === undefined ? '-' : formatBytes(bytes)]
}

/** The unused copies of these names, or all. */
async function listCopies(
  { fleet, signal }: FleetContext,
  names: readonly string[],
): Promise<readonly FleetDataCopy[]> {
  const all: FleetDataCopy[] = []
  for (const of of names.length === 0 ? [undefined] : names) all.push(...(await fleet.listDataCopies({ of }, signal)))
  return [...new Map(all.map((copy) => [`${copy.machineId} ${copy.path}`, copy])).values()]
}

const noteOfCopy = (copy: FleetDataCopy): string =>
  `${copy.application === undefined ? '' : `${copy.application}/: `}no unit uses ${describeStoredCopy(copy)}`

function verifiedCell({ name, backup, isExcluded }: DataEntry, nowMs: number): string {
  if (backup?.latest === undefined || isExcluded || dataMissingFrom(backup.latest, backup).includes(name)) return '-'
  const ageMs = verifiedAgeMsOf(backup, nowMs)
  const isLeftOut = dataMissingFrom(backup.verified?.snapshot, backup).includes(name)
  return ageMs === undefined || isLeftOut ? 'unverified' : `${formatAge(ageMs)} ago`
}

function notesOf(backup: FleetBackup): readonly string[] {
  const { unit } = backup
  const [failure, only, verification] = [
    describeBackupFailure(backup),
    findOnlyMachine(backup),
    describeVerification(backup),
  ]
  const transfer = findActiveTransfer(backup) ?? findFailedRestore(backup) ?? recentFailure(backup)
  return [
    ...(failure ? [failure] : []),
    ...(only ? [`its backups are only on ${only}, the machine that has its data`] : []),
    ...(verification ? [verification] : []),
    ...(transfer ? [describeTransfer(transfer)] : []),
    ...backup.copies.flatMap(({ machine, hasDiverged }) =>
      hasDiverged ? `the copy on ${machine} may have writes that the current copy lacks` : [],
    ),
  ].map((note) => `${unit}: ${note}`)
}

/** After Ctrl-C, this list is where the operator learns that a transfer has failed. The next good backup ends the note. */
const recentFailure = ({ transfer, lastRun }: FleetBackup) =>
  transfer?.phase === 'failed' && transfer.sinceMs >= (lastRun?.endedAtMs ?? 0) ? transfer : undefined

function snapshotTable(backups: readonly FleetBackup[], nowMs: number) {
  const json = backups.flatMap(({ unit, latest, snapshots }) =>
    [...(latest ? [latest] : []), ...snapshots.filter(({ id }) => id !== latest?.id)].map((each) => ({
      unit,
      ...each,
    })),
  )
  const rows = json.map((each) => [
    each.unit,
    shortSnapshotId(each),
    formatUtcMinute(each.atMs),
    formatAge(nowMs - each.atMs),
    each.bytes === undefined ? '-' : formatBytes(each.bytes),
  ])
  return { heading: ['UNIT', 'SNAPSHOT', 'MADE', 'AGE', 'SIZE'], rows, json }
}

const backup = defineFleetSubcommand('data', {
  name: 'backup',
  summary: 'Back up the data of a unit now',
  usage: 'UNIT',
  description:
    'Does what the timer of Backup= does: unless BackupMode=live, the unit and the units tied to it stop for a moment.\n' +
    'If a backup is running, it waits and makes another. Exits with 0 when the snapshot is in the repository,\n' +
    'unless the stop for it has killed a unit.',
  examples: [{ line: 'fleetctl data backup db', about: 'Before an upgrade' }],
  flags: { ...confirmationFlags, output: textOrJsonFlag, timeout: timeoutFlag(0) },
  argsMax: 1,
  ...ofOneUnit,
  run: async (context, { args: [typed], flags }) => {
    if (typed === undefined) return printUsage(context, 'Name a unit', 'data backup db.service')
    const found = await findOrRefuse(context, typed)
    const { unit, data, mode } = found
    const ended = await confirm(context, flags, {
      effects: [`Backs up ${data.join(', ')}${mode === 'stop' ? `; ${unit} stops for a moment` : ''}`],
      question: `Back up ${unit}?`,
      // The unit's file has agreed to this pause, and its timer does the same unasked.
      isHarmless: true,
      json: { unit },
    })
    if (ended !== undefined) return ended
    const progress = startProgress(context.io, context.clock)
    try {
      const running = runBackup(context, found, { timeoutMs: timeoutMsOf(flags) })
      const outcome = await runOperation(running, (event) => progress.show(backupProgressText(event))).finally(
        progress.clear,
      )
      const lines = renderOutline(renderBackupOutcome(outcome), new Map())
      const { kind, ...details } = outcome
      if (flags.output === 'json') printJson(context.io, { outcome: kind, snapshot: null, failure: null, ...details })
      if (kind !== 'saved') return printErrorLines(context, ...lines)
      return flags.output === 'json' ? exitCodes.done : printDone(context, ...lines)
    } catch (error) {
      return printAbortedWait(context, `a backup of ${unit} that has begun continues; see "fleetctl data list"`, error)
    }
  },
})

const verify = defineFleetSubcommand('data', {
  name: 'verify',
  summary: 'Prove that the newest backup of a unit can be restored',
  usage: 'UNIT',
  description:
    'Another machine that may run the unit checks the repository, restores the newest snapshot into a scratch\n' +
    'directory, and deletes that. No unit stops. The cluster does the same after the first backup, and then weekly.\n' +
    'Exits with 0 when the snapshot is verified. The verification continues after Ctrl-C.',
  examples: [{ line: 'fleetctl data verify db', about: 'Before you rely on the backup' }],
  flags: { ...confirmationFlags, output: textOrJsonFlag, timeout: timeoutFlag(0) },
  argsMax: 1,
  ...ofOneUnit,
  run: async (context, { args: [typed], flags }) => {
    if (typed === undefined) return printUsage(context, 'Name a unit', 'data verify db.service')
    const [found, machines] = await Promise.all([findOrRefuse(context, typed), readKnownMachines(context)])
    const { unit } = found
    const ended = await confirm(context, flags, {
      effects: [`Restores the newest backup of ${unit} into a scratch directory on another machine`],
      question: `Verify the backup of ${unit}?`,
      isHarmless: true,
      json: { unit },
    })
    if (ended !== undefined) return ended
    const progress = startProgress(context.io, context.clock)
    try {
      const running = runVerification(context, found, { timeoutMs: timeoutMsOf(flags) })
      const outcome = await runOperation(running, (event) =>
        progress.show(renderOutline([`${unit}: ${describeVerification(event)}`], machines).join('')),
      ).finally(progress.clear)
      const lines = renderOutline(renderVerificationOutcome(outcome), machines)
      const { kind, ...details } = outcome
      if (flags.output === 'json')
        printJson(context.io, { outcome: kind, snapshot: null, machine: null, atMs: null, failure: null, ...details })
      if (kind !== 'verified') return printErrorLines(context, ...lines)
      return flags.output === 'json' ? exitCodes.done : printDone(context, ...lines)
    } catch (error) {
      return printAbortedWait(context, `the verification of ${unit} continues; see "fleetctl data list"`, error)
    }
  },
})

const findOrRefuse = (context: FleetContext, typed: string): Promise<FleetBackup> =>
  requireBackup(context, typed).catch((error: unknown) => {
    throw isClusterError(error, 'fleet-ops/refused')
      ? refusal(`Nothing done: ${error.message}`, `  ${error.hint}`)
      : error
  })

const restore = defineFleetSubcommand('data', {
  name: 'restore',
  summary: 'Start a unit with the data of a backup',
  usage: '[--snapshot ID] UNIT [MACHINE]',
  description:
    "Shows the snapshot's age, and asks. The unit, and the units tied to it, then start with that data on MACHINE. Default:\n" +
    'their current machine if it is up, or else the best other one. The old machine is not needed. No data is deleted.\n' +
    'Exits with 0 when the unit is ready. The restore continues after Ctrl-C.',
  examples: [
    { line: 'fleetctl data restore db', about: 'Its machine is gone, or its data is damaged' },
    { line: 'fleetctl data restore --snapshot 4f2a9c01 db m3', about: 'An older snapshot, on another machine' },
  ],
  flags: {
    force: booleanFlag({
      help: 'Restore even if other instances are down, a job is running, or the old machine may still run the unit',
    }),
    snapshot: stringFlag({
      placeholder: 'ID',
      help: 'From "data list --snapshots"; default: the last good backup',
      validate: (id) => (/^[\da-f]{8,64}$/.test(id) ? undefined : 'expected at least 8 hex digits of an ID'),
    }),
    ...confirmationFlags,
    output: textOrJsonFlag,
    timeout: timeoutFlag(0),
  },
  argsMax: 2,
  ...ofOneUnit,
  run: async (context, { args: [unit, machine], flags }) => {
    if (unit === undefined) return printUsage(context, 'Name a unit', 'data restore db.service')
    const snapshot = flags.snapshot || undefined
    return await transferData(context, flags, {
      kind: 'restore',
      unit,
      machine,
      snapshot,
      timeoutMs: timeoutMsOf(flags),
    })
  },
})

const cancel = defineFleetSubcommand('data', {
  name: 'cancel',
  summary: 'Cancel a "move --with-data" or a restore',
  usage: 'UNIT',
  description:
    'The unit stays on its old machine, with the data that it had. The command fails if that data is no longer complete.',
  examples: [{ line: 'fleetctl data cancel db', about: 'The move takes too long' }],
  flags: { ...confirmationFlags, output: textOrJsonFlag },
  argsMax: 1,
  ...ofOneUnit,
  run: async (context, { args: [typed], flags }) => {
    if (typed === undefined) return printUsage(context, 'Name a unit', 'data cancel db.service')
    const machines = await readKnownMachines(context)
    const send = (options: { readonly isDryRun?: true }) =>
      askAboutTransfer(context, typed, machines, (name) => context.fleet.cancelTransfer(name, options, context.signal))
    const ended = await confirm(context, flags, async () => {
      const { unit, transfer } = await send({ isDryRun: true })
      const effect = `Ends the ${transfer?.kind} of ${unit}. The unit stays on ${transfer?.from}, with the data that is there.`
      return { effects: renderOutline([effect], machines), question: 'End it?', json: { unit } }
    })
    if (ended !== undefined) return ended
    const { unit, transfer } = await send({})
    if (flags.output !== 'json')
      return printDone(
        context,
        `The ${transfer?.kind} of ${unit} is canceled; the unit stays on ${machineLabel(transfer?.from, machines)}`,
      )
    printJson(context.io, { unit, outcome: 'canceled', machine: transfer?.from ?? null })
    return exitCodes.done
  },
})

const remove = defineFleetSubcommand('data', {
  name: 'remove',
  summary: 'Delete copies of data that no unit uses',
  usage: 'APPLICATION/ | UNIT | DATA [MACHINE]',
  description:
    'Shows their machines, paths and sizes, and asks. Unused copies are data that a move left behind or a restore set aside,\n' +
    'and the data of destroyed units. Each machine checks again that no unit uses them. Snapshots stay.\n' +
    "A copy on a unit's former home is deleted only if you name MACHINE. Exits with 1 if a copy stays.",
  examples: [
    { line: 'fleetctl data remove db m1', about: 'The copy that a move has left on m1' },
    { line: 'fleetctl data remove shop/', about: 'The unused data of an application, also a destroyed one' },
  ],
  flags: { ...confirmationFlags, output: textOrJsonFlag },
  argsMax: 2,
  ...ofOneUnit,
  run: async (context, { args: [name, machine], flags }) => {
    if (name === undefined) return printUsage(context, 'Name a unit or an application', 'data remove db.service m1')
    const machines = await readKnownMachines(context)
    const machineId = machine === undefined ? undefined : requireMachine(machine, machines, findMachine).id
    const copies = await findUnusedCopies(context, name, machineId)
    if (copies.length === 0 && !name.includes(':')) await requireNames(context, [name])
    const ended = await confirm(context, flags, {
      effects: describeRemovalOf(copies).map((line) => withMachineLabels(line, machines)),
      question: 'Delete them?',
      isHarmless: !copies.some(isRemovable),
      json: { copies },
    })
    if (ended !== undefined) return ended
    const removal = await removeCopies(context, copies)
    if (flags.output === 'json') printJson(context.io, removal)
    else if (copies.length === 0) return printDone(context, `${name} has no unused copy`)
    return printRemoval(context, removal, machines, flags.output)
  },
})

export const command: CommandGroup<CommandContext> = {
  examples: [
    { line: 'fleetctl data list', about: 'Where is the data, and how old are its backups?' },
    { line: 'fleetctl data restore db', about: 'Bring a unit with Backup= back from its last backup' },
    { line: 'fleetctl move db m3 --with-data', about: 'Move it without losing anything' },
  ],
  subcommands: [list, backup, verify, restore, cancel, remove],
}

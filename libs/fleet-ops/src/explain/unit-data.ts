/** Says where units have their data, and what an operator can do when a unit and its data are apart. Pure. */
import type { FleetBackup } from '@cluster/fleet-api'
import { replacedMachineId, unitDataPolicy } from '@cluster/scheduler/internal'
import { describeUnit, type UnitOption } from '@cluster/unit-file/internal'
import { type FleetSnapshot, tiedApplicationsOf } from '../cluster/cluster-snapshot.ts'
import { isMachineUp, type MachinesById, machineArgument } from '../cluster/machine-label.ts'
import { findBackup, findWayWithData } from '../data/backups.ts'
import { type ProblemText, subjectText } from '../health/problem.ts'
import type { Remedy } from '../health/remedy.ts'
import { shellQuoted } from '../text.ts'

/** A unit that runs at its home or nowhere. `owner` is the unit whose data that is: itself, or a companion. */
export type StickyUnit = {
  readonly kind: 'sticky'
  readonly unit: string
  readonly owner: string
  /** The application of `owner`, if that is not the unit's. No remedy for the unit may change it. */
  readonly foreignApplication?: string | undefined
  readonly home: string
  readonly backup?: FleetBackup | undefined
}

/** A unit with data and without `Sticky=`. It moves like any other, and its data stays behind. */
export type UnprotectedUnit = {
  readonly kind: 'unprotected'
  readonly unit: string
  readonly machine: string
  /** `StateDirectory=shop, volume dbdata` */
  readonly data: string
  /** IDs of the machines on which it has left data, oldest first. */
  readonly leftOn: readonly string[]
}

/** The directories and volumes in which a unit keeps data, for messages. */
export const describeLocalData = (options: readonly UnitOption[]): string =>
  describeUnit({ options })
    .data.declared.map(({ text }) => text)
    .join(', ')

/** The sticky and the unprotected units of a cluster, by name. */
export function findUnitsWithData({
  state,
  units,
  homes,
}: FleetSnapshot): ReadonlyMap<string, StickyUnit | UnprotectedUnit> {
  const locations = new Map(homes.dataLocations.map(({ unit, machineIds }) => [unit, machineIds]))
  const applicationOf = tiedApplicationsOf(homes)
  const found = new Map<string, StickyUnit | UnprotectedUnit>()
  for (const { name: unit, machine, settings, requirements, constraints } of state.units) {
    const home = constraints?.home
    if (home !== undefined) {
      const [own, theirs] = [unit, home.unit].map(applicationOf)
      const foreignApplication = (own ?? theirs) === theirs ? undefined : theirs
      const backup = findBackup(homes, unit)
      found.set(unit, { kind: 'sticky', unit, owner: home.unit, foreignApplication, home: home.machine, backup })
    } else if (unitDataPolicy({ settings, requirements }).isUnprotected && machine !== undefined) {
      const leftOn = (locations.get(unit) ?? []).filter((id) => id !== machine)
      const data = describeLocalData(units.get(unit)?.options ?? [])
      // `MachineID=` keeps a unit with its data, too.
      if (requirements.machineId === undefined || leftOn.length > 0) {
        found.set(unit, { kind: 'unprotected', unit, machine, data, leftOn })
      }
    }
  }
  return found
}

/** The command that moves a unit although its data stays behind. */
export const leaveDataCommand = (unit: string, machine?: string): string =>
  ['fleetctl move', shellQuoted(unit), machine, '--leave-data'].filter((word) => word !== undefined).join(' ')

/** How a sticky unit gets another home and keeps its data; `undefined` without a backup that could do that. */
export const wayWithData = ({ home, backup }: StickyUnit, machines: MachinesById, to?: string) =>
  findWayWithData(backup, isMachineUp(machines.get(home)), to)

/** How to make a unit with data safe, or the warnings about it stop. */
export const stickyRemedy =
  'add Sticky=yes to [X-Fleet] to keep it with its data, or Sticky=no if the data may be left behind'

/** Warns that a unit would leave its data behind. */
export const unprotectedText = ({ unit, machine, data }: Omit<UnprotectedUnit, 'kind' | 'leftOn'>): string =>
  `${unit} keeps data on ${machine} (${data}), and would start without it on another machine`

/**
 * Says that a unit is apart from its data, and what to do; `undefined` if it is not.
 * @param machines also those that are down
 */
export const adviseOnData = (found: StickyUnit | UnprotectedUnit, machines: MachinesById): ProblemText | undefined =>
  found.kind === 'sticky' ? adviseOnAbsentHome(found, machines) : adviseOnLeftData(found, machines)

function adviseOnAbsentHome(
  { unit, owner, foreignApplication, home, backup }: StickyUnit,
  machines: MachinesById,
): ProblemText | undefined {
  const known = machines.get(home)
  if (isMachineUp(known)) return undefined
  const waits = `waits: ${owner === unit ? 'its data' : `the data of ${owner}, to which it is tied,`}`
  if (foreignApplication !== undefined) {
    const remedy = {
      text: 'both units start when that machine is back; see',
      command: `fleetctl status ${foreignApplication}/`,
    }
    return subjectText('waiting', unit, `${waits} is on ${home}, which is not up`, remedy)
  }
  const successor = [...machines.values()].find(({ id }) => replacedMachineId(id) === home)
  if (successor !== undefined) {
    const to = isMachineUp(successor) ? machineArgument(successor.id, machines) : undefined
    const text = `restore the data${to === undefined ? ' on a machine and append its name to the command' : ' there'}, or accept that the data is lost; then`
    const summary = `${waits} was on ${successor.id} before that machine was replaced or restored`
    const restore = findWayWithData(backup, false, to)
    // A restore would set aside the writes since the last backup, which a machine often still has after a cluster restore.
    const keep = `if a machine still has the current data, start the unit on it with "${leaveDataCommand(owner, 'MACHINE')}"`
    const lastResort = restore
      ? { text: `${keep}; otherwise ${restore.text}`, command: restore.command }
      : { text, command: leaveDataCommand(owner, to) }
    return subjectText('waiting', unit, summary, { ...listCopies(owner), lastResort })
  }
  const advise = (state: string, remedy: Remedy) =>
    subjectText('waiting', unit, `${waits} is on ${home}, which ${state}`, remedy)
  if (known?.reboot?.state === 'cleared')
    return advise('reboots', { text: 'it starts when that machine is back; see', command: 'fleetctl reboot' })
  const { text, command = leaveDataCommand(owner) } = findWayWithData(backup, false) ?? {
    text: 'start it without that data',
  }
  const elsewhere = `${text} on another machine`
  return known === undefined
    ? advise('is no longer in the cluster', { ...listCopies(owner), lastResort: { text: elsewhere, command } })
    : known.state === 'shut-down'
      ? advise('has shut down', { text: 'bring that machine back', lastResort: { text: `or ${elsewhere}`, command } })
      : advise('counts as lost, but may still run it', {
          text: 'bring that machine back, or start its fleetd',
          lastResort: { text: `or, once that machine is powered off, ${elsewhere}`, command },
        })
}

const listCopies = (unit: string): Remedy => ({
  text: 'see which copies are left',
  command: `fleetctl data list ${shellQuoted(unit)}`,
})

function adviseOnLeftData(
  { unit, machine, data, leftOn }: UnprotectedUnit,
  machines: MachinesById,
): ProblemText | undefined {
  const [first] = leftOn
  if (first === undefined) return undefined
  const summary = `is on ${machine} without the data that it has left on ${leftOn.join(', ')} (${data})`
  const giveUp = {
    text: 'to continue without that data',
    command: leaveDataCommand(unit, machineArgument(machine, machines)),
  }
  const afterwards = 'afterwards, add Sticky=yes to [X-Fleet] so that it stays with its data'
  const origin = machines.get(first)
  if (origin === undefined)
    return subjectText('data', unit, summary, { ...listCopies(unit), lastResort: giveUp }, afterwards)
  const name = machineArgument(first, machines)
  const goBack = `fleetctl move ${shellQuoted(unit)} ${name}`
  if (!isMachineUp(origin)) {
    const remedy = { text: `${first} is not up; when it is back`, command: goBack, lastResort: giveUp }
    return subjectText('data', unit, summary, remedy, afterwards)
  }
  const uncordon = origin.cordon === undefined ? '' : `fleetctl uncordon ${name} && `
  const remedy = { text: 'to go back to that data', command: `${uncordon}${goBack}`, lastResort: giveUp }
  return subjectText('data', unit, summary, remedy, afterwards)
}

/** What to do after fleetd has refused to move a unit; nothing unless it is sticky. @param to a machine as an argument */
export function adviseOnRefusedMove(snapshot: FleetSnapshot, unit: string, to?: string): readonly string[] {
  const found = findUnitsWithData(snapshot).get(unit)
  if (found?.kind !== 'sticky' || tiedApplicationsOf(snapshot.homes)(unit) !== undefined) return []
  const way = wayWithData(found, snapshot.knownMachines, to)
  return [
    ...(way === undefined ? [] : [`To ${way.text}: ${way.command}`]),
    `When you have copied its data, or can do without it: ${leaveDataCommand(unit, to)}`,
  ]
}

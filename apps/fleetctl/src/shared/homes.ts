/** What commands say about the machines on which units have their data. */
import { catchUnsupportedRoute, type FleetUnit } from '@cluster/fleet-api'
import { type FleetSnapshot, type MachinesById, readSnapshot } from '@cluster/fleet-ops'
import {
  adviseOnData,
  describeBackup,
  failedBackup,
  findBackup,
  findUnitsWithData,
  findWayWithData,
  leaveDataCommand,
  machineLabel,
  toSchedulerUnits,
  unprotectedText,
  withMachineLabels,
} from '@cluster/fleet-ops/internal'
import { escapeControlCharacters, groupBy } from '@cluster/prelude/internal'
import { indexCompanions, readPlacementSettings } from '@cluster/scheduler/internal'
import type { FleetContext } from '../context.ts'

/** The lines that name the units whose home is one of these machines, and the way out. Call it before they are removed. */
export async function describeHomesOn(
  { fleet, signal }: FleetContext,
  ids: readonly string[],
  machines: MachinesById,
): Promise<readonly string[]> {
  const listed = await catchUnsupportedRoute(fleet.listHomes(signal))
  if (listed === 'unsupported') return []
  const { homes } = listed
  if (!homes.some(({ machineId }) => ids.includes(machineId))) return []
  const stored = toSchedulerUnits(await fleet.listUnits(signal))
  const companionsOf = indexCompanions(new Map(stored.map((unit) => [unit.name, unit])))
  const withData = new Set(stored.flatMap(({ name, settings }) => (settings?.keepsData ? name : [])))
  return ids.flatMap((id) => {
    const units = homes.flatMap(({ unit, machineId }) => (machineId === id ? unit : []))
    if (units.length === 0) return []
    // One move takes all companions along. It names the unit that the operator knows for its data.
    const groups = groupBy(units, (unit) => companionsOf(unit)[0])
    const toMove = [...groups.values()].flatMap(
      (group) => group.find((unit) => withData.has(unit)) ?? group.slice(0, 1),
    )
    const restoreOf = (unit: string) => findWayWithData(findBackup(listed, unit), false)
    const restores = new Set(
      toMove.flatMap((unit) => restoreOf(unit) ?? []).map(({ text, command }) => `To ${text}: ${command}`),
    )
    const unsaved = toMove.filter((unit) => restoreOf(unit) === undefined)
    return [
      `${machineLabel(id, machines)} has the data of ${units.join(', ')}. A sticky unit waits until you give it a new home.`,
      ...restores,
      ...(unsaved.length === 0
        ? []
        : ['Add the machine on which you have restored its data, or let it start without:']),
      ...unsaved.map((unit) => `  ${leaveDataCommand(unit)}`),
    ]
  })
}

/** Returns a function that says where a unit has its data, for `status UNIT`. It reads the cluster once, if at all. */
export function createDataDescriber({ fleet, clock, signal }: FleetContext) {
  let reading: Promise<FleetSnapshot> | undefined
  return async ({ name, options }: FleetUnit): Promise<readonly string[]> => {
    const { sticky, keepsData = false } = readPlacementSettings(name, options) ?? {}
    if (!(sticky ?? keepsData)) return []
    reading ??= readSnapshot(fleet, signal)
    const snapshot = await reading
    const found = findUnitsWithData(snapshot).get(name)
    if (found === undefined) return []
    const advice = adviseOnData(found, snapshot.knownMachines)
    const place = found.kind === 'sticky' ? `${name} is sticky: its data is on ${found.home}` : unprotectedText(found)
    const lines = advice === undefined ? [place] : [advice.message, `  -> ${advice.next}`]
    const { backup } = found.kind === 'sticky' ? found : {}
    if (backup !== undefined) {
      const failure = failedBackup(backup)
      lines.push(
        describeBackup(backup, clock.nowMs()),
        ...(failure ? [`  the last attempt has failed: ${failure.text}`] : []),
      )
    }
    return lines.map((line) => escapeControlCharacters(withMachineLabels(line, snapshot.knownMachines)))
  }
}

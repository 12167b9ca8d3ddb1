/**
 * The routes that list and delete copies of data, an extension of fleet's API. The member says which data directories
 * are in use, and the machine, which alone knows its links, mounts and running units, decides what is deleted.
 */
import type { FleetDataCopy } from '@cluster/fleet-api'
import { describeError, getOrCreate, isPathWithin } from '@cluster/prelude'
import {
  type CopyTask,
  copyResultSchema,
  groupOf,
  type InventoryEntry,
  isTransferring,
  isWatched,
  revisionInstances,
  type StoredCopy,
  wantedRevision,
} from '@cluster/rollout'
import { deriveConstraints, replacedMachineId } from '@cluster/scheduler/internal'
import {
  type DataPlace,
  dataKey,
  dataName,
  describeUnit,
  findHostPaths,
  findMentionedDataKeys,
  readOptionsOrEmpty,
  type UnitOption,
  withDefaultServiceSuffix,
} from '@cluster/unit-file/internal'
import { pathOfPlace } from '@cluster/unit-manager'
import { FleetError } from '../errors.ts'
import { forEachLimited } from '../for-each-limited.ts'
import { backupRecordOf } from '../registry/backup-records.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import { withCompanions } from '../registry/data-copies.ts'
import { swapDataRecord } from '../registry/key-client.ts'
import { sanitizeLine } from '../registry/stored-value.ts'
import { placementFactsOf } from '../registry/view-constraints.ts'
import { receiveReply, type StreamRequest } from '../streams/protocol.ts'
import { withTimeLimit } from '../time-limit.ts'
import type { ApiContext, RouteHandler } from './context.ts'
import { lacksDataOn } from './empty-start.ts'
import { errorReply } from './reply.ts'

/** For all machines together. */
const listTimeoutMs = 20_000
const machinesAtOnceMax = 16

export const listDataCopies: RouteHandler<'listDataCopies'> = async (context, { input, signal, whileIdle }) => {
  const view = await context.readView(1, signal)
  if (view.records.dataInventory.size === 0) return []
  const inUseOn = await findPlacesInUse(context, view, signal)
  const isAsked = input.of === undefined ? () => true : createNameFilter(view, input.of)
  const questions = [...view.records.dataInventory].flatMap(([machine, inventory]) => {
    // The inventory of a machine that was revoked or forgotten only guards its return.
    if (!view.machines.has(machine) && !view.records.machineRecord.has(machine)) return []
    const inUse = inUseOn(machine)
    const used = new Set(inUse.map(({ place }) => dataKey(place)))
    // An agent drops the entry of an unused data directory without files. `hadFiles` is also gone after
    // `move --leave-data`.
    const mayHaveCopy = ({ place, hasSetAside }: InventoryEntry) =>
      input.includesUsed || hasSetAside || !used.has(dataKey(place))
    const entries = inventory.entries.filter(
      (entry) => entry.unit !== undefined && mayHaveCopy(entry) && isAsked(entry),
    )
    return entries.length === 0 ? [] : { machine, entries, inUse }
  })
  const answers = new Map<string, readonly StoredCopy[] | string>()
  const askAll = (limit: AbortSignal) =>
    forEachLimited(questions, machinesAtOnceMax, async ({ machine, entries, inUse }) => {
      const request = { kind: 'list-copies', data: entries.map(({ place }) => dataKey(place)), inUse } as const
      answers.set(machine, await ask(context, view, machine, request, AbortSignal.any([limit, signal])).catch(textOf))
    })
  await whileIdle(withTimeLimit(context.clock, listTimeoutMs, askAll))
  return questions
    .flatMap(({ machine, entries, inUse }) => {
      const answer = answers.get(machine) ?? 'its fleetd does not answer'
      const copies =
        typeof answer === 'string' ? entries.flatMap((entry) => unseenCopies(entry, inUse, answer)) : answer
      return toCopies(machine, entries, copies)
    })
    .map((copy) => ({ ...copy, obstacle: copy.obstacle ?? findObstacle(view, copy, input.includesUsed) }))
    .filter(({ usedBy }) => input.includesUsed || usedBy.length === 0)
}

export const removeDataCopies: RouteHandler<'removeDataCopies'> = async (context, call) => {
  const { input, signal } = call
  const { machineId: machine } = input
  call.noteChange(sanitizeLine(`data remove on ${machine}: ${input.copies.map(({ path }) => path).join(' ')}`))
  const view = await context.readView(1, signal)
  const entries = (view.records.dataInventory.get(machine)?.entries ?? []).filter(({ place }) =>
    input.copies.some(({ data }) => data === dataKey(place)),
  )
  if (entries.length === 0) return []
  call.noteRequest('machine', machine, 'data remove')
  const inUse = (await findPlacesInUse(context, view, signal))(machine)
  const obstacles = new Map(
    entries.map(({ place, unit = '', application }) => {
      const data = dataKey(place)
      return [data, findObstacle(view, { machineId: machine, data, unit, application })]
    }),
  )
  const paths = input.copies.flatMap(({ data, path }) => (obstacles.get(data) === undefined ? path : []))
  const request = { kind: 'remove-copies', data: entries.map(({ place }) => dataKey(place)), inUse, paths } as const
  // Without the caller's signal: the records must follow a deletion that has begun.
  const lasting = new AbortController().signal
  const left = await call.whileIdle(ask(context, view, machine, request, lasting).catch(textOf))
  if (typeof left === 'string') return errorReply(409, `the copies on ${machine} may still be there: ${left}`)
  await forgetCopies(context, machine, entries, left, lasting)
  return toCopies(machine, entries, left)
    .filter(({ path }) => input.copies.some((asked) => asked.path === path))
    .map((copy) => ({ ...copy, obstacle: copy.obstacle ?? obstacles.get(copy.data) }))
}

type CopyOwner = Pick<FleetDataCopy, 'machineId' | 'data' | 'unit' | 'application'>

/**
 * Why the cluster keeps a copy that its machine would delete.
 * @param isGivenUp the units of the copy are about to be destroyed with all their data
 */
function findObstacle(view: ClusterView, copy: CopyOwner, isGivenUp = false): string | undefined {
  const inner = view.records.dataInventory
    .get(copy.machineId)
    ?.entries.find(
      ({ place, unit, application, hadFiles }) =>
        hadFiles && unit !== undefined && application !== copy.application && isPathWithin(dataKey(place), copy.data),
    )
  if (inner !== undefined) return `it contains data of ${inner.application ? `${inner.application}/` : inner.unit}`
  if (isGivenUp) return undefined
  const application = view.records.application.get(copy.application ?? '')
  const mayRollBack =
    application !== undefined && (isWatched(application) || ['rolling', 'paused'].includes(application.state))
  // A restore lists the data directories of all companions under one unit.
  const users = [...view.units.values()].filter(
    ({ name, settings }) =>
      view.records.owner.get(name) === copy.application && settings?.dataKeys?.includes(copy.data),
  )
  const isFormerPlace = view.units.has(copy.unit) && users.length === 0
  // A rollback returns to the machine that the unit's record names. Without a record, any copy may be the one.
  const recorded = view.records.unitData.get(copy.unit)?.former?.filter(({ data }) => data === copy.data) ?? []
  const mayReturnHere = recorded.length === 0 || recorded.some(({ machine }) => machine === copy.machineId)
  if (mayRollBack && isFormerPlace && mayReturnHere)
    return `the update of ${copy.application}/ may still be rolled back`
  for (const name of view.units.has(copy.unit) ? [copy.unit] : users.map((user) => user.name)) {
    const doubt = findDoubt(view, name)
    if (doubt !== undefined) return `it may be the only good copy of ${name}, because ${doubt}`
  }
  return undefined
}

/** Why nobody knows that the data which a unit uses is intact. */
function findDoubt(view: ClusterView, name: string): string | undefined {
  const home = view.records.home.get(name)
  const transfer = backupRecordOf(view, name)?.record.transfer
  if (transfer?.phase === 'failed' && transfer.keepsStopped) return 'its restore has failed'
  if (isTransferring(transfer)) return 'its data is being moved or restored'
  if (home === undefined) return undefined
  if (home.endsWith(replacedMachineId(''))) return 'its machine was replaced, or the cluster was restored'
  if (!view.machines.has(home)) return 'the machine with its data does not answer'
  if (view.records.unitData.get(name)?.unconfirmedHome === home)
    return 'it may have moved since the backup of the cluster'
  return lacksDataOn(view, name, home) ? 'its data is missing' : undefined
}

const textOf = (error: unknown): string => describeError(error).join(': ')

async function ask(
  { streams }: ApiContext,
  view: ClusterView,
  machine: string,
  request: StreamRequest,
  signal: AbortSignal,
) {
  if (streams === undefined || !view.machines.has(machine))
    throw new FleetError('fleet/stream', 'its fleetd does not answer')
  const stream = await streams.open(machine, request, signal)
  return (await receiveReply(stream, copyResultSchema).finally(stream.close)).copies
}

/** A machine speaks only of the data directories that it was asked about. */
const toCopies = (machineId: string, entries: readonly InventoryEntry[], copies: readonly StoredCopy[]) =>
  entries.flatMap(({ place, unit = '', application }) =>
    copies
      .filter(({ data }) => data === dataKey(place))
      .map(
        ({ modifiedAtMs, ...copy }): FleetDataCopy => ({
          ...copy,
          machineId,
          unit,
          application,
          usedBy: [...copy.usedBy],
        }),
      ),
  )

/** What the inventory says about a machine that cannot be asked. */
function unseenCopies(entry: InventoryEntry, inUse: CopyTask['inUse'], obstacle: string): readonly StoredCopy[] {
  const data = dataKey(entry.place)
  const path = pathOfPlace(entry.place) ?? entry.path ?? data
  const usedBy = inUse.flatMap(({ unit, place }) => (dataKey(place) === data ? unit : []))
  const setAside = { data, kind: 'before-restore', path: `${path}.before-restore*`, usedBy: [], obstacle } as const
  return [{ data, kind: 'place', path, usedBy, obstacle }, ...(entry.hasSetAside ? [setAside] : [])]
}

/** As everywhere, a bare name means an application only if it means no unit. A unit stands for its companions too. */
function createNameFilter(view: ClusterView, typed: string): (entry: InventoryEntry) => boolean {
  const { units, records } = view
  const isOfApplication = ({ application }: InventoryEntry): boolean => application === typed.replace(/\/$/, '')
  if (typed.endsWith('/')) return isOfApplication
  if (/^(?:state|volume|path):/.test(typed)) return ({ place }) => [dataKey(place), dataName(place)].includes(typed)
  const name = withDefaultServiceSuffix(typed)
  const owner = records.owner.get(name)
  const group = withCompanions(view, name).filter((each) => records.owner.get(each) === owner)
  const keys = group.flatMap((each) => units.get(each)?.settings?.dataKeys ?? [])
  // The unit may have had another name, but another instance's copy of the same data is not its own.
  const isOfEarlierName = ({ unit = '', application, place }: InventoryEntry): boolean =>
    !units.has(unit) && groupOf(unit) !== groupOf(name) && application === owner && keys.includes(dataKey(place))
  const isOfUnit = (entry: InventoryEntry): boolean =>
    [name, ...group].includes(entry.unit ?? '') || groupOf(entry.unit ?? '') === name || isOfEarlierName(entry)
  const isUnit = units.has(name) || [...records.dataInventory.values()].some(({ entries }) => entries.some(isOfUnit))
  return isUnit ? isOfUnit : isOfApplication
}

const placesOf = (name: string, options: readonly UnitOption[]): readonly DataPlace[] =>
  groupOf(name) === name && name.includes('@')
    ? []
    : [
        ...describeUnit({ name, options }).data.places,
        ...findHostPaths(name, options).map((path) => ({ kind: 'path', path }) as const),
      ]

/**
 * Returns the function that gives the data directories which units use on a machine, or may come to use without another
 * command.
 */
async function findPlacesInUse({ registry }: ApiContext, view: ClusterView, signal: AbortSignal) {
  const { units, states, records } = view
  if (view.unreadableUnits.size > 0)
    throw new FleetError(
      'fleet/unreadable-unit',
      `${[...view.unreadableUnits.keys()][0]} cannot be read from the store, so the cluster cannot tell which data that unit uses`,
    )
  const anywhere = ''
  const byMachine = new Map<string, CopyTask['inUse'][number][]>()
  const add = (machine: string, unit: string, places: readonly DataPlace[]): void =>
    void getOrCreate(byMachine, machine, () => []).push(...places.map((place) => ({ unit, place })))
  const constraints = deriveConstraints(units, placementFactsOf(view))
  for (const { name, options, machine, requirements } of units.values()) {
    const places = placesOf(name, options)
    // The text may need a data directory that is not its data: to read it, by a variable, or under a name that only the
    // machine knows.
    const { unnamed } = describeUnit({ name, options }).data
    const mentioned = findMentionedDataKeys(options)
    const mayUse = ({ place, unit }: InventoryEntry): boolean =>
      (unit === name && unnamed.length > 0) || mentioned.some((key) => isPathWithin(key, dataKey(place)))
    const usedOn = (id: string) =>
      records.dataInventory
        .get(id)
        ?.entries.filter(mayUse)
        .map(({ place }) => place) ?? []
    for (const id of states.get(name)?.keys() ?? []) if (view.machines.has(id)) add(id, name, usedOn(id))
    if (places.length === 0) continue
    const own = requirements.global ? [] : [machine, constraints.get(name)?.home?.machine].flatMap((id) => id ?? [])
    const destinations = withCompanions(view, name).flatMap((each) => {
      const request = records.stepRequest.get(each)
      return request?.kind === 'move' ? (request.to ?? anywhere) : []
    })
    const running = [...(states.get(name)?.keys() ?? [])].filter((id) => view.machines.has(id))
    for (const id of new Set([...(own.length === 0 ? [anywhere] : own), ...destinations, ...running]))
      add(id, name, places)
  }
  for (const { set, transfer } of records.backup.values()) {
    if (!isTransferring(transfer)) continue
    for (const id of [transfer.from, transfer.to])
      add(
        id ?? anywhere,
        set.unit,
        set.places.map(({ place }) => place),
      )
  }
  // An update that is not done may have units, or data of units, that the registry does not have yet.
  for (const [name, { state, scale }] of records.application) {
    if (state === 'done' || state === 'destroying') continue
    const wanted = wantedRevision(await registry.applications.read(name, signal))
    for (const { name: unit, text } of revisionInstances(wanted, scale).values()) {
      const known = placesOf(unit, units.get(unit)?.options ?? []).map(dataKey)
      add(
        anywhere,
        unit,
        placesOf(unit, readOptionsOrEmpty(text)).filter((place) => !known.includes(dataKey(place))),
      )
    }
  }
  return (machine: string) => [...(byMachine.get(machine) ?? []), ...(byMachine.get(anywhere) ?? [])]
}

/** Drops the records of copies that are gone, so that no later unit goes to the machine for them. */
async function forgetCopies(
  { registry, readView }: ApiContext,
  machine: string,
  entries: readonly InventoryEntry[],
  left: readonly StoredCopy[],
  signal: AbortSignal,
): Promise<void> {
  const asked = entries.map(({ place }) => dataKey(place))
  const isGone = (data: string, kind: StoredCopy['kind'] = 'place'): boolean =>
    asked.includes(data) && !left.some((copy) => copy.data === data && copy.kind === kind)
  const { units, records } = await readView(1, signal)
  const { keys } = registry.api
  for (const [unit, before] of records.unitData) {
    const home = records.home.get(unit)
    const isDestroyedHere = !units.has(unit) && (home ?? records.dataLocations.get(unit)?.machines.at(-1)) === machine
    const current = before.current.filter((data) => !(isDestroyedHere && isGone(data)))
    const former = before.former?.filter((copy) => !(copy.machine === machine && isGone(copy.data))) ?? []
    if (current.length + former.length === before.current.length + (before.former?.length ?? 0)) continue
    const isOver = isDestroyedHere && current.length === 0
    const rest = { ...before, current, former: former.length === 0 ? undefined : former }
    await swapDataRecord(
      keys,
      { key: 'unitData', unit, before, after: isOver && !rest.former ? undefined : rest },
      signal,
    )
    if (isOver && !rest.former && home !== undefined)
      await swapDataRecord(keys, { key: 'home', unit, before: home, after: undefined }, signal)
  }
  const inventory = records.dataInventory.get(machine)?.entries ?? []
  const remaining = new Set(inventory.flatMap(({ place, hadFiles }) => (hadFiles ? dataKey(place) : [])))
  for (const [job, { set }] of records.backup) {
    // The units may have changed their data directories since they left the copy.
    const listed = [...entries, ...inventory].filter(({ unit = '' }) => set.units.includes(unit))
    const data = [...set.places, ...listed].map(({ place }) => dataKey(place))
    if (!data.some((each) => asked.includes(each))) continue
    const isOver = (kind: string): boolean =>
      kind === 'before-restore'
        ? data.every((each) => !asked.includes(each) || isGone(each, kind))
        : !data.some((each) => remaining.has(each))
    for (let before = await keys.backup(job).get(signal); before; before = await keys.backup(job).get(signal)) {
      const copies = before.copies.filter((copy) => copy.machine !== machine || !isOver(copy.kind))
      if (
        copies.length === before.copies.length ||
        (await keys.backup(job).swap(before, { ...before, copies }, signal))
      )
        break
    }
  }
}

/** `fleetctl status` without a unit: how the whole cluster is, on one screen. Ours. */

import { exitCodes, printJson } from '@cluster/cli'
import type { FleetStore, FleetUnitState } from '@cluster/fleet-api'
import { counted, groupReasons, isGlobal } from '@cluster/fleet-ops'
import { isClusterError } from '@cluster/prelude'
import type { FleetContext } from '../context.ts'
import { type Machines, machineCell, machinesById, withMachineCells } from '../print/machine-cell.ts'
import { reasonOf } from '../print/unit-reason.ts'

/** In the order in which they are shown. */
const kinds = ['store', 'away', 'certificate', 'engine', 'brake', 'machine', 'failed', 'waiting'] as const

/** Something that a person should look at. Keys are API. */
type Trouble = {
  readonly kind: (typeof kinds)[number]
  /** The unit, machine or store member that it is about. */
  readonly about?: string
  readonly message: string
  /** What stands in its way, the most frequent first. */
  readonly reasons?: readonly string[]
  /** The command that says more, or changes it. */
  readonly next: string
}

/** What names all of a kind. */
const lists = {
  store: 'store',
  away: 'status --output json',
  certificate: 'status --output json',
  engine: 'engine',
  brake: 'brake',
  machine: 'list-machines --fields machine,cordon',
  failed: 'list-units --state failed',
  waiting: 'list-unit-files',
} as const

/** The screen shows as many of each kind; every waiting unit costs a question to fleetd. */
const shownMax = 8
const reasonsMax = 3

/** Reasons for which a machine puts off the start of a unit. */
const holds = ['still-elsewhere', 'at-most-one', 'comes-along', 'service-runs']

/** Exits with 1 if somebody should look at something. */
export async function printClusterStatus(
  { io, fleet, clock, signal }: FleetContext,
  form: 'json' | 'text',
): Promise<number> {
  const store = await storeOf({ fleet, signal })
  const troubles = [...troublesOf(store?.members ?? [])]
  // Without a majority, nothing else can be read.
  if (store !== undefined && store.mayFail < 0) {
    if (form === 'json') printJson(io, { store, troubles })
    else io.stdout.write(render([storeLine(store), 'Units keep running where they are.'], troubles, new Map()))
    return exitCodes.failed
  }
  const [listed, units, states, engine, brake, known] = await Promise.all([
    fleet.listMachines(signal),
    fleet.listUnits(signal),
    fleet.listStates({}, signal),
    fleet.engine(signal),
    fleet.brake(signal),
    fleet.certificates(signal),
  ])
  const machines = machinesById(listed)
  const wanted = units.filter(({ targetState }) => targetState === 'launched' || targetState === 'loaded')
  // A unit that fits nowhere else stays assigned to a machine that is lost.
  const waiting = wanted.filter(
    ({ name, options, machineId = '' }) => !machines.has(machineId) && !isGlobal(name, options),
  )
  const isWanted = new Set(wanted.map(({ name }) => name))
  const troubled = states.filter(
    ({ name, activeState, report: { reason } = {} }) =>
      isWanted.has(name) && (activeState === 'failed' || (reason !== undefined && reason.kind !== 'condition')),
  )
  const isHeld = (state: FleetUnitState): boolean => holds.includes(reasonOf(state).kind)
  const held = troubled.filter(isHeld)
  // Also one that systemd starts again and again, or refuses to start.
  const failed = troubled.filter((state) => !isHeld(state))
  const waitingCount = waiting.length + held.length
  const pulling = new Set(states.filter(({ subState }) => subState === 'pulling').map(({ name }) => name)).size
  const running = new Set(states.filter(({ activeState }) => activeState === 'active').map(({ name }) => name))

  const reported = known === 'unsupported' ? [] : known
  const certificates = reported.filter(({ machineId }) => machines.has(machineId))
  // Nothing else is left of a machine that is lost.
  for (const { machineId, notAfter } of reported) {
    if (machines.has(machineId) || Date.parse(notAfter) < clock.nowMs()) continue
    const next = `start it; if it is gone for good: fleetctl machine revoke ${machineId}`
    troubles.push({ kind: 'away', about: machineId, message: `machine ${machineId} is away`, next })
  }
  for (const { machineId, notAfter } of certificates.filter(({ isOverdue }) => isOverdue)) {
    const message = `the certificate of ${machineId} was not renewed, and ends at ${minuteOf(notAfter)}`
    const next = 'on the machine with the authority: systemctl status fleetd'
    troubles.push({ kind: 'certificate', about: machineId, message, next })
  }
  if (engine !== 'unsupported' && engine.machineId === undefined) {
    const message = 'no machine places units now; another one takes over within seconds'
    troubles.push({ kind: 'engine', message, next: 'fleetctl engine' })
  }
  if (brake !== 'unsupported' && brake.kind === 'held') {
    troubles.push({ kind: 'brake', message: `the brake holds: ${brake.text}`, next: 'fleetctl brake' })
  }
  for (const { id, cordon } of listed) {
    if (cordon !== undefined)
      troubles.push({ kind: 'machine', about: id, message: `${id} is ${cordon}`, next: `fleetctl uncordon ${id}` })
  }
  for (const state of failed) {
    const { name, machineId } = state
    const message = `${name} failed on ${machineId}: ${reasonOf(state).text}`
    troubles.push({ kind: 'failed', about: name, message, next: `fleetctl status ${name}` })
  }
  for (const state of held) {
    const { name, machineId } = state
    const message = `${name} on ${machineId}: ${reasonOf(state).text}`
    troubles.push({ kind: 'waiting', about: name, message, next: `fleetctl status ${name}` })
  }
  const explanations = await Promise.all(waiting.slice(0, shownMax).map(({ name }) => fleet.why(name, signal)))
  for (const [index, { name }] of waiting.entries()) {
    const said = explanations[index]
    const message = (typeof said === 'object' ? said.lines[0] : undefined) ?? `${name} waits for a machine`
    const groups = typeof said === 'object' ? groupReasons(said.machines) : []
    const reasons = groups.flatMap(({ reasons: [first, ...others] }) =>
      first === undefined ? [] : [`${counted(others.length + 1, 'machine')}: ${first.text}`],
    )
    troubles.push({ kind: 'waiting', about: name, message, reasons, next: `fleetctl why ${name}` })
  }

  const exitCode = troubles.length === 0 ? exitCodes.done : exitCodes.failed
  if (form === 'json') {
    const counts = { units: units.length, running: running.size, waiting: waitingCount, failed: failed.length }
    const engineId = engine === 'unsupported' ? null : (engine.machineId ?? null)
    printJson(io, {
      machines: listed.length,
      engine: engineId,
      store: store ?? null,
      certificates,
      ...counts,
      pulling,
      troubles,
    })
    return exitCode
  }
  const places = engine === 'unsupported' || engine.machineId === undefined ? undefined : engine.machineId
  const by = places === undefined ? '' : `; ${machineCell(places, machines)} places units`
  const [firstEnd] = certificates.map(({ notAfter }) => notAfter).sort()
  const head = [
    `${counted(listed.length, 'machine')}${by}`,
    ...(store === undefined ? [] : [storeLine(store)]),
    ...(firstEnd === undefined
      ? []
      : [`${counted(certificates.length, 'certificate')}: good until ${minuteOf(firstEnd)} or longer`]),
    `${counted(units.length, 'unit')}: ${running.size} running, ${pulling === 0 ? '' : `${pulling} pulling, `}${waitingCount} waiting, ${failed.length} failed`,
  ]
  io.stdout.write(render(head, troubles, machines))
  return exitCode
}

/** Undefined: this fleetd knows no members, because the store is elsewhere or alone. */
async function storeOf({ fleet, signal }: Pick<FleetContext, 'fleet' | 'signal'>): Promise<FleetStore | undefined> {
  try {
    const store = await fleet.store(signal)
    return store === 'unsupported' || store.members.length === 0 ? undefined : store
  } catch (error) {
    if (isClusterError(error, 'fleet-api/refused') || isClusterError(error, 'fleet-api/unavailable')) return undefined
    throw error
  }
}

function troublesOf(members: FleetStore['members']): readonly Trouble[] {
  // Each of the others would say it again.
  const isNews = (problem: string): boolean =>
    !members.some(({ id, behind }) => behind === undefined && problem.includes(id))
  return members.flatMap(({ id, peerUrls: [place = id], behind, problems = [] }) =>
    (behind === undefined ? ['does not answer'] : problems.filter(isNews).map((problem) => `says: ${problem}`)).map(
      (what) => ({
        kind: 'store',
        about: id,
        message: `the store member at ${place} ${what}`,
        next: 'fleetctl store',
      }),
    ),
  )
}

function storeLine({ mayFail, members }: FleetStore): string {
  const state = mayFail < 0 ? `no changes until ${-mayFail} more can be reached` : `${mayFail || 'none'} may fail`
  return `${counted(members.length, 'store member')}: ${state}`
}

const minuteOf = (time: string): string => `${time.slice(0, 16).replace('T', ' ')} UTC`

function render(head: readonly string[], troubles: readonly Trouble[], machines: Machines): string {
  const lines = [...head]
  for (const kind of kinds) {
    const all = troubles.filter((trouble) => trouble.kind === kind)
    for (const { message, reasons = [], next } of all.slice(0, shownMax)) {
      const why = reasons.slice(0, reasonsMax).map((reason) => `  ${reason}`)
      lines.push(
        '',
        ...[message, ...why].map((line) => withMachineCells(line, machines)),
        `  -> ${next.replace(/\b([\da-f]{8})[\da-f]{24}\b/, '$1')}`,
      )
    }
    if (all.length > shownMax) lines.push('', `${all.length - shownMax} more: fleetctl ${lists[kind]}`)
  }
  if (troubles.length === 0) lines.push('Everything is well.')
  return lines.map((line) => `${line}\n`).join('')
}

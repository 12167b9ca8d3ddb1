/** One machine: what runs on it, and how far its drain has come. */
import type { FleetKnownMachine } from '@cluster/fleet-api/browser'
import type { DrainResult } from '@cluster/fleet-ops'
import {
  compareNames,
  createDrainCheck,
  deriveUnitFailureReason,
  describeEffect,
  findMachine,
  isMachineUp,
  machineArgument,
  predictMoves,
  renderQuestions,
  shellQuoted,
} from '@cluster/fleet-ops/internal'
import { readFleetSettings } from '@cluster/unit-file'
import type { Cluster } from '../cluster.ts'
import { formatAge } from '../format-age.ts'
import { amountText, type Gauge, toGauges } from '../gauge.ts'
import { rebootText } from '../reboot-text.ts'
import { showRemedy } from '../remedy.ts'
import { holdsRebootSlot, machineStatus, type ShownUnit, type Status, type Tone } from '../status.ts'
import { capitalize, countOf, sentence, shortUnitName } from '../text.ts'
import type { View } from '../view.ts'
import { problemTraits } from './attention.ts'
import { isStoreMember } from './machine-map.ts'
import { actionsFor, type MachineActions, stateAge } from './machines.ts'
import { describeValidity, type Fact } from './overview.ts'

export type MachineUnit = Status & {
  readonly name: string
  readonly text: string
  /** Why it is not healthy, what the drain does with it, or its description. */
  readonly detail: string
  /** What it reserves: `512M · 0.5 cores`. */
  readonly needs: string
  readonly age: string | undefined
}

type Notice = { readonly tone: Tone; readonly lines: readonly string[]; readonly command?: string | undefined }

export type MachineValue =
  | { readonly kind: 'missing'; readonly message: string }
  | {
      readonly kind: 'found'
      readonly id: string
      readonly label: string
      readonly isUp: boolean
      readonly headline: string
      readonly detail: string
      readonly status: Status
      /** Its problems in `fleetctl status`, each with the remedy. */
      readonly notices: readonly Notice[]
      /** Present while it is draining or drained. `moved` has the units that left while this view was open. */
      readonly drain: (Notice & { readonly moved: readonly MachineUnit[] }) | undefined
      readonly units: readonly MachineUnit[]
      readonly globals: readonly MachineUnit[]
      /** How many units are not listed. Healthy ones are left out first. */
      readonly omitted: number
      readonly metadata: readonly (readonly [key: string, value: string])[]
      readonly capacity: { readonly gauges: readonly Gauge[]; readonly note: string }
      readonly facts: readonly Fact[]
      readonly actions: MachineActions
      /** The question of its loss, for the What if screen. */
      readonly lossQuestion: string
      readonly command: string
    }

const unitsMax = 150

/** `machine` is anything that `fleetctl` takes as a machine: an ID, a host name or an address. */
export const machineView: View<{ readonly machine: string }, MachineValue> = async function* ({ clusters }, query) {
  let before: Cluster | undefined
  let checkDrain: ReturnType<typeof createDrainCheck> | undefined
  for await (const cluster of clusters()) {
    const found = findMachine(query.machine, cluster.machines)
    const machine = found.ok ? cluster.machines.get(found.value.id) : undefined
    if (machine === undefined) {
      yield { kind: 'missing', message: found.ok ? '' : capitalize(found.error) }
      continue
    }
    const isDraining = machine.cordon === 'draining' && isMachineUp(machine)
    checkDrain = isDraining ? (checkDrain ?? createDrainCheck((before ?? cluster).snapshot(), [machine.id])) : undefined
    before = cluster
    yield describeMachine(cluster, machine, checkDrain?.(cluster.snapshot(), cluster.nowMs))
  }
}

function describeMachine(cluster: Cluster, machine: FleetKnownMachine, drain: DrainResult | undefined): MachineValue {
  const { id } = machine
  const [label, argument] = [cluster.label(id), machineArgument(id, cluster.machines)]
  const placed = cluster.unitsOn(id).flatMap(({ name }) => cluster.unitStatus(name) ?? [])
  const isHere = ({ machineId }: { readonly machineId?: string }): boolean => machineId === id
  // Global units, and units that have yet to stop here, are not placed on the machine.
  const others = [...cluster.units.values()]
    .filter(({ name, machineId }) => !machineId || (machineId !== id && cluster.states.get(name)?.some(isHere)))
    .flatMap(({ name }) => cluster.unitStatuses(name).filter(isHere))
    // A unit that stops here after its move needs nobody.
    .map(
      (unit): ShownUnit =>
        unit.kind === 'stray' && unit.state?.activeState === 'deactivating'
          ? { ...unit, tone: 'progress', word: 'Stopping' }
          : unit,
    )
    .sort((one, other) => compareNames(one.name, other.name))
  const all = [...placed, ...others]
  const isHealthy = ({ tone }: Status): boolean => tone === 'ok' || tone === 'idle'
  const listed = new Set([...all.filter((unit) => !isHealthy(unit)), ...all.filter(isHealthy)].slice(0, unitsMax))
  const rows = (isGlobal: boolean) =>
    all
      .filter((unit) => listed.has(unit) && (unit.isGlobal === true) === isGlobal)
      .map((unit) => toUnit(cluster, unit, drain && drainNote(drain, unit.name)))
  const [status, age] = [machineStatus(machine), stateAge(cluster, machine)]
  const troubled = all.filter(({ tone }) => tone === 'failed' || tone === 'waiting').length
  return {
    kind: 'found',
    id,
    label,
    isUp: isMachineUp(machine),
    headline:
      machine.state === 'up' && !holdsRebootSlot(machine)
        ? `${label} has ${placed.length === 0 ? 'no scheduled units' : countOf(placed.length, 'unit')}`
        : `${label} is ${status.word.toLowerCase()}`,
    detail: [
      machine.reboot === undefined
        ? stateDetail(machine, placed.length)
        : `${holdsRebootSlot(machine) ? '' : 'It is queued for a reboot. '}${rebootText(cluster, machine.reboot)}.`,
      troubled > 0 &&
        isMachineUp(machine) &&
        `${countOf(troubled, 'unit')} ${troubled === 1 ? 'needs' : 'need'} attention.`,
    ]
      .filter(Boolean)
      .join(' '),
    status: { ...status, word: age === undefined ? status.word : `${status.word}, ${age}` },
    notices: noticesOf(cluster, id),
    drain: drain && describeDrain(cluster, machine, drain),
    units: rows(false),
    globals: rows(true),
    omitted: all.length - listed.size,
    metadata: Object.entries(machine.metadata),
    capacity: { gauges: toGauges(machine), note: capacityNote(machine) },
    facts: factsOf(cluster, machine),
    actions: actionsFor([machine]),
    lossQuestion: renderQuestions([{ kind: 'lose', args: [argument] }]),
    command: `fleetctl list-machines ${shellQuoted(argument)}`,
  }
}

const capacityNote = (machine: FleetKnownMachine): string =>
  machine.capacity !== undefined
    ? 'Reserved by Memory=, CPU= and Resource=; not what is in use.'
    : isMachineUp(machine)
      ? 'Its fleetd reports none, so it gets no unit with Memory= or Resource=. Upgrade it.'
      : 'Unknown while it is down.'

function stateDetail({ state, cordonedBy }: FleetKnownMachine, units: number): string {
  const by = cordonedBy === undefined ? '' : ` Requested by ${cordonedBy}.`
  const stranded =
    units === 0
      ? 'No unit waits for it.'
      : `${countOf(units, 'unit')} ${units === 1 ? 'is' : 'are'} still assigned to it.`
  const details: Readonly<Record<typeof state, string>> = {
    up: 'Before maintenance, drain it: its units move to other machines, and you see where before you confirm.',
    cordoned: `Its units stay, and it gets no new ones.${by}`,
    draining: `Its units move to other machines, and it gets no new ones.${by}`,
    drained: `It gets no units until you uncordon it.${by}`,
    'shutting-down': 'It has announced its shutdown, and gets no new units.',
    'shut-down': `It left the cluster in an orderly way. ${stranded}`,
    lost: `It has stopped reporting to the cluster. ${stranded}`,
  }
  return details[state]
}

const noticesOf = (cluster: Cluster, id: string): readonly Notice[] =>
  cluster
    .status()
    // The headline tells of a cordon, and the button that ends it is beside it.
    .problems.filter(({ about, code }) => about === id && code !== 'cordoned' && code !== 'draining')
    .map(({ kind, code, message, reasons, remedy }) => {
      const { text, command } = showRemedy(remedy, cluster)
      const advice = text === '' ? [] : [command === undefined ? text : `${text}:`]
      return {
        tone: code === 'shut-down' ? 'idle' : problemTraits[kind][1],
        lines: [message, ...reasons, ...advice].map((line) => sentence(cluster, line)),
        command,
      }
    })

function toUnit(cluster: Cluster, { name, tone, word, state }: ShownUnit, note: string | undefined): MachineUnit {
  const reason = tone === 'ok' || tone === 'idle' || state === undefined ? undefined : deriveUnitFailureReason(state)
  const options = cluster.units.get(name)?.options ?? []
  const needs = Object.entries(readFleetSettings(name, options).needs ?? {})
  const description = options
    .findLast((option) => option.section === 'Unit' && option.name === 'Description')
    ?.value.replace(/%i/gi, () => /@(.*)\./.exec(name)?.[1] ?? '')
  return {
    name,
    text: shortUnitName(name),
    tone,
    word,
    detail: note ?? (reason && cluster.withLabels(reason.text)) ?? description ?? '',
    needs: needs.map(([resource, amount]) => amountText(resource, amount)).join(' · '),
    age: state?.sinceMs === undefined ? undefined : formatAge(cluster.nowMs - state.sinceMs),
  }
}

function drainNote({ leaving, staying, sticky, stopping }: DrainResult, unit: string): string | undefined {
  if (sticky.includes(unit)) return 'Stays with its data'
  if (staying.includes(unit)) return 'Stays, because no other machine can run it'
  if (stopping.includes(unit)) return 'Has a new machine, and is stopping here'
  return leaving.includes(unit) ? 'Is about to move' : undefined
}

function describeDrain(cluster: Cluster, { id }: FleetKnownMachine, drain: DrainResult) {
  const { leaving, staying, stopping, starting, failed, isDone } = drain
  const moved = drain.moved.slice(0, unitsMax).flatMap(({ unit, to }) => {
    const status = cluster.unitStatus(unit)
    return status === undefined ? [] : toUnit(cluster, status, `Now on ${cluster.label(to)}`)
  })
  const left = new Set([...leaving, ...stopping]).size
  const stay = `${countOf(staying.length, 'unit')} cannot move, and would stop with this machine.`
  const unwell = starting.length + failed.length
  const notice = (tone: Tone, ...lines: string[]) => ({ tone, lines, moved })
  if (left > 0)
    return notice('progress', `${countOf(left, 'unit')} still to move`, ...(staying.length > 0 ? [stay] : []))
  if (staying.length > 0)
    return notice('waiting', 'The drain cannot finish', stay, 'Open a unit to see what would help.')
  if (!isDone) return notice('progress', 'All scheduled units have left', `Not running yet: ${unwell} of them.`)
  const { effects } = predictMoves(cluster.snapshot(), { lost: [id] })
  const harm = effects.map(describeEffect).find(({ level }) => level === 'error')
  if (harm !== undefined) return notice('waiting', 'Its units have left, but the cluster needs it', harm.text)
  return notice('ok', 'All scheduled units have left', 'It is safe to switch the machine off. Uncordon it afterwards.')
}

function factsOf(cluster: Cluster, machine: FleetKnownMachine): readonly Fact[] {
  const { id, primaryIp, version, unsupportedKeys = [] } = machine
  const { certificates, engine } = cluster.details
  const certificate = certificates.find(({ machineId }) => machineId === id)
  // A machine reports its own role and address. Its certificate proves them.
  const roles = [
    isStoreMember(cluster, machine) ? 'store member' : (certificate?.role ?? machine.role),
    engine?.machineId === id && 'engine leader',
  ]
  const validity =
    certificate && describeValidity(Date.parse(certificate.notAfter) - cluster.nowMs, certificate.isOverdue)
  const facts: readonly Fact[] = [
    { term: 'Address', text: certificate?.address ?? primaryIp },
    { term: 'Role', text: roles.filter(Boolean).join(', ') },
    { term: 'Version', text: version ?? '' },
    { term: 'Too old for', text: unsupportedKeys.join(', '), tone: 'waiting' },
    { term: 'Certificate', text: 'none', ...validity },
    { term: 'Joined', text: certificate?.joinedAt?.slice(0, 10) ?? '' },
  ]
  return facts.filter(({ text }) => text !== '')
}

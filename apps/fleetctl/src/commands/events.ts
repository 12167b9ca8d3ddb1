/** `fleetctl events`: what happened to a unit, an application or a machine, and why. Not in the original. */
import { booleanFlag, exitCodes, type Invocation, outputFlag, stringFlag } from '@cluster/cli'
import type { EventQuery, RecordedEvent } from '@cluster/fleet-api'
import {
  findMachine,
  followEvents,
  type MachinesById,
  machineLabel,
  parseSince,
  type ResolvedName,
  readKnownMachines,
  resolveLoggedMachine,
  selectEvents,
  suggestNames,
  unknownNameText,
  withMachineLabels,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { unitCompletionArgs } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { formatLocalTime } from '../print/local-time.ts'
import { printErrorLines, printList, printStderr, printUsage, unwrapOrThrow } from '../print/messages.ts'

const eventsFlags = {
  follow: booleanFlag({ short: 'f', help: 'Keep printing new events; in JSON, one object per line' }),
  machine: stringFlag({ placeholder: 'MACHINE', help: 'Show only what happened to or on this machine' }),
  output: outputFlag,
  since: stringFlag({ placeholder: 'TIME', help: 'Leave out older events: yesterday, 2h, 02:10, "2026-01-02 02:10"' }),
}

export const command = defineFleetCommand({
  usage: '[--machine MACHINE] [--since TIME] [--follow] [NAME]',
  description:
    'Shows what happened, oldest first, with the reason at the time. Repeats are counted at their latest time.\n' +
    'The cluster keeps the last 40 events of each unit, application and machine, until 14 days after its removal.',
  examples: [
    { line: 'fleetctl events --since yesterday', about: 'What happened last night?' },
    { line: 'fleetctl events web@2', about: 'One unit; web@ shows all instances' },
    { line: 'fleetctl events --follow shop/', about: 'An application and its units, as it happens' },
  ],
  flags: eventsFlags,
  completionsFrom: unitCompletionArgs,
  quadlet: 'inspect',
  isEndless: ({ follow }) => follow,
  errorPrefix: 'Error reading events: ',
  run,
})

async function run(context: FleetContext, { args, flags }: Invocation<typeof eventsFlags>): Promise<number> {
  const { io, fleet, clock, signal } = context
  const [given] = args
  if (args.length > 1) return printUsage(context, 'Give one unit, template, pattern or application.', 'events web@')
  const sinceMs = flags.since === '' ? 0 : parseSince(flags.since, clock.nowMs())
  if (sinceMs === undefined) {
    const message = `--since is "${flags.since}": expected today, yesterday, 2h, 02:10 or "2026-01-02 02:10"`
    return printUsage(context, message, 'events --since yesterday')
  }
  let machines = await readKnownMachines(context)
  const { named, subject, isMeant } = await selectEvents(context, given)
  const query: EventQuery = {
    ...subject,
    machineId:
      flags.machine === ''
        ? undefined
        : unwrapOrThrow('Cannot show events: ', resolveLoggedMachine(flags.machine, machines)),
    sinceMs: Math.max(0, Math.floor(sinceMs)),
  }
  const print = (events: readonly RecordedEvent[]): void => {
    const rows = events.map((event) => rowOf(event, machines))
    printList(context, { ...flags, noLegend: true }, { heading: [], rows, json: events.map(jsonOf) })
  }

  if (flags.follow) {
    const follow = async (): Promise<void> => {
      for await (const batch of followEvents(context, query)) {
        const events = batch.filter(isMeant)
        const isUnknown = ({ subjectKind, subject }: RecordedEvent) =>
          subjectKind === 'machine' && !machines.has(subject)
        if (events.some(isUnknown)) machines = await readKnownMachines(context).catch(() => machines)
        if (flags.output !== 'json') print(events)
        else for (const event of events) io.stdout.write(`${JSON.stringify(jsonOf(event))}\n`)
      }
    }
    await follow()
    return exitCodes.done
  }
  const { events: all, isTruncated } = await fleet.listEvents(query, signal)
  const events = all.filter(isMeant)
  print(events)
  if (isTruncated) printStderr(context, `Only the newest ${events.length} events are shown; name a unit for more.`)
  if (events.length > 0) return exitCodes.done
  if (named === undefined || named.exists || (await fleet.listEvents(subject, signal)).events.some(isMeant)) {
    if (flags.output !== 'json') printStderr(context, 'No events.')
    return exitCodes.done
  }
  return printErrorLines(context, unknownNameText(named), await suggestSubject(context, named, machines))
}

/** The name may be that of a machine, or of an application that was destroyed. */
async function suggestSubject(context: FleetContext, named: ResolvedName, machines: MachinesById) {
  const { typed } = named
  if (findMachine(typed, machines).ok) return `For the machine: fleetctl events --machine ${typed}`
  const { events } = await context.fleet.listEvents({ application: typed }, context.signal)
  return events.length > 0 ? `For the application: fleetctl events ${typed}/` : await suggestNames(context, named)
}

function rowOf(event: RecordedEvent, machines: MachinesById): readonly string[] {
  const { atMs, subjectKind, subject, machineId, isOnManyMachines, lastLine, count, lastAtMs } = event
  const names = { unit: subject, application: `${subject}/`, machine: 'machine', cluster: 'cluster' }
  const where = isOnManyMachines ? 'several' : machineLabel(subjectKind === 'machine' ? subject : machineId, machines)
  const time = formatLocalTime(lastAtMs ?? atMs)
  const since = lastAtMs === undefined ? '' : ` since ${formatLocalTime(atMs).replace(time.slice(0, 11), '')}`
  const details = [lastLine && `; last line: ${lastLine}`, count !== undefined && ` (${count} times${since})`]
  return [time, names[subjectKind], where, withMachineLabels(event.text, machines) + details.filter(Boolean).join('')]
}

/** An event for `--output json`. Scripts rely on these keys. */
function jsonOf({ atMs, lastAtMs = atMs, subjectKind, subject, fact, text, ...event }: RecordedEvent): unknown {
  const nameIf = (wanted: typeof subjectKind) => (subjectKind === wanted ? subject : undefined)
  return {
    time: new Date(lastAtMs).toISOString(),
    kind: fact.kind,
    fact,
    unit: nameIf('unit') ?? null,
    application: nameIf('application') ?? event.application ?? null,
    machine: nameIf('machine') ?? event.machineId ?? null,
    text,
    user: 'user' in fact ? fact.user : null,
    lastLine: event.lastLine ?? null,
    count: event.count ?? 1,
    since: new Date(atMs).toISOString(),
  }
}

/** `fleetctl store`: shows and changes the members of the store inside fleetd. Not in the original. */

import {
  booleanFlag,
  type CommandGroup,
  confirm,
  confirmationFlags,
  exitCodes,
  type FlagValues,
  isInterruption,
  type OutputFormat,
  outputFlag,
  printTable,
  renderLines,
} from '@cluster/cli'
import { type FleetStoreMember, type FleetStoreMembership, isFleetApiError } from '@cluster/fleet-api'
import { canAcknowledge, failureTolerance } from '@cluster/fleet-api/internal'
import type { MachinesById } from '@cluster/fleet-ops'
import {
  derivePeerUrl,
  describeFaultTolerance,
  describeRemedy,
  describeStoreMember,
  findStoreMembers,
  pollStoreMembership,
  readKnownMachinesOrNone,
  storeMemberAddress,
  withMachineLabels,
} from '@cluster/fleet-ops/internal'
import { isClusterError } from '@cluster/prelude'
import type { CommandContext, FleetContext } from '../context.ts'
import { machineCompletionArgs, outputFlags, timeoutFlag, timeoutMsOf } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import {
  describeFailure,
  printErrorLines,
  printFailure,
  printUsage,
  requireSupportedRoute,
  unwrapOrThrow,
} from '../print/messages.ts'
import { buildListTable, type ListColumns } from '../shared/lists.ts'

const addFlags = { ...outputFlags, timeout: timeoutFlag(0) }
const removeFlags = {
  ...addFlags,
  ...confirmationFlags,
  force: booleanFlag({ help: 'Remove it even if the others would not form a quorum' }),
}

const changeOperand = { usage: 'MACHINE|URL', argsMax: 1, completionsFrom: machineCompletionArgs } as const

/** Runs `fleetctl store add` or `remove`, after reading the store's members and the cluster's machines. */
async function runChange(
  context: FleetContext,
  name: string,
  wanted: string,
  change: (store: FleetStoreMembership, machines: MachinesById) => Promise<number>,
): Promise<number> {
  if (wanted === '') return printUsage(context, 'Name a machine', `store ${name} 10.0.0.12`)
  return await withStore(context, name, async (store) => {
    // Without a quorum fleetd cannot list machines, but members can still be named by address.
    return await change(store, await readKnownMachinesOrNone(context))
  })
}

export const command: CommandGroup<CommandContext> = {
  description:
    'Three machines keep the store together, so that any one may fail.\n' +
    'To replace a dead machine, remove it, then add another one.',
  examples: [
    { line: 'fleetctl store', about: 'May a machine fail now?' },
    { line: 'fleetctl store add 10.0.0.12', about: 'One more machine for the store' },
    { line: 'fleetctl store remove 10.0.0.13', about: 'This machine is permanently gone' },
  ],
  defaultSubcommand: 'status',
  subcommands: [
    {
      name: 'status',
      summary: 'Show the members, and the failure tolerance',
      ...defineFleetCommand({
        flags: { output: outputFlag },
        argsMax: 0,
        run: (context, { flags }) =>
          withStore(context, 'status', async (store) => printStore(context, store, flags.output)),
      }),
    },
    {
      name: 'add',
      summary: 'Add a machine as a member of the store',
      ...defineFleetCommand({
        ...changeOperand,
        description: 'Waits until the machine has caught up and votes.',
        flags: addFlags,
        run: (context, { args: [wanted = ''], flags }) =>
          runChange(context, 'add', wanted, (store, machines) => add(context, store, wanted, machines, flags)),
      }),
    },
    {
      name: 'remove',
      summary: 'Remove a member from the store',
      ...defineFleetCommand({
        ...changeOperand,
        description: 'Refused if the others would not form a quorum.',
        flags: removeFlags,
        run: (context, { args: [wanted = ''], flags }) =>
          runChange(context, 'remove', wanted, (store, machines) => remove(context, store, wanted, machines, flags)),
      }),
    },
  ],
}

/** Reads the membership of the store for a subcommand, and prints its errors. */
async function withStore(
  context: FleetContext,
  name: string,
  use: (store: FleetStoreMembership) => Promise<number>,
): Promise<number> {
  try {
    return await use(await requireSupportedRoute('show the store', context.fleet.store(context.signal)))
  } catch (error) {
    if (isFleetApiError(error) && error.code === 'fleet-api/refused')
      return printErrorLines(context, `Nothing done: ${error.answer?.message || describeFailure(error).message}`)
    return printFailure(context, `Error with "store ${name}": `, error)
  }
}

async function printStore(context: FleetContext, store: FleetStoreMembership, form: OutputFormat): Promise<number> {
  const { io } = context
  // Without a quorum the request for names would only time out.
  const machines: MachinesById = store.mayFail < 0 ? new Map() : await readKnownMachinesOrNone(context)
  const columns: ListColumns<FleetStoreMember> = {
    member: ({ name }) => withMachineLabels(name, machines) || '-',
    address: ({ peerUrls }) => peerUrls[0] ?? '-',
    state: describeStoreMember,
  }
  printTable(io, form, { ...buildListTable(columns, Object.keys(columns), store.members), json: store })
  if (form === 'table') io.stdout.write(`\n${store.members.flatMap(problemLines).join('')}${faultToleranceText(store)}`)
  return store.members.every(canAcknowledge) ? exitCodes.done : exitCodes.failed
}

const problemLines = (member: FleetStoreMember): readonly string[] =>
  (member.problems ?? []).map((problem) => `${storeMemberAddress(member)} says: ${problem}\n`)

const faultToleranceText = (store: FleetStoreMembership): string => renderLines(faultToleranceLines(store))

function faultToleranceLines(store: FleetStoreMembership): readonly string[] {
  const [tolerance, ...advice] = describeFaultTolerance(store)
  return [`${tolerance}.`, ...advice.map(describeRemedy)]
}

/** If the new member has not started after this time, print the settings that it needs. */
const startMs = 5000

async function add(
  context: FleetContext,
  store: FleetStoreMembership,
  wanted: string,
  machines: MachinesById,
  flags: FlagValues<typeof addFlags>,
): Promise<number> {
  const { io, fleet, clock, signal } = context
  const url = unwrapOrThrow('Nothing done: ', derivePeerUrl(wanted, store, machines))
  const isIt = ({ peerUrls }: FleetStoreMember): boolean => peerUrls.includes(url)
  if (!store.members.some(isIt)) await fleet.addStoreMember(url, signal)
  io.stdout.write(`${url} may join the store. Waiting for its fleetd.\n`)
  const sinceMs = clock.monotonicMs()
  const told = new Set<string>()
  const tellOnce = (text: string): void => {
    if (!told.has(text)) io.stdout.write(text)
    told.add(text)
  }
  const peers = [...store.members.flatMap(({ peerUrls }) => peerUrls).filter((one) => one !== url), url]
  const intent = `${url} joins as soon as its fleetd runs. To take that back: fleetctl store remove ${url}`
  return await untilStore(context, flags, intent, ({ members }) => {
    const member = members.find(isIt)
    if (member === undefined) throw new Error(`somebody has removed ${url}`)
    if (member.behind !== undefined && !member.votes) tellOnce('It runs, and gets the data.\n')
    else if (member.behind === undefined && clock.monotonicMs() - sinceMs > startMs) {
      tellOnce(`It does not run yet. ${settingsFor(url, peers)}`)
    }
    return member.votes && member.name !== '' && member.behind !== undefined
  })
}

function settingsFor(url: string, peers: readonly string[]): string {
  const lines = `  store_dir = "/var/lib/fleet/store"\n  store_joins = true\n  peers = "${peers.join()}"\n`
  const byToken =
    'If your machines join by tokens, the line from "fleetctl token create --store" does that, and gets the certificate.\n'
  return `Its fleet.conf needs these lines, and no etcd_servers:\n${lines}${url.startsWith('https:') ? byToken : ''}`
}

async function remove(
  context: FleetContext,
  store: FleetStoreMembership,
  wanted: string,
  machines: MachinesById,
  { force: isForced, ...flags }: FlagValues<typeof removeFlags>,
): Promise<number> {
  const { io, fleet, signal } = context
  const [member, ...more] = findStoreMembers(wanted, store, machines)
  if (member === undefined || more.length > 0) {
    const places = (more.length > 0 && member ? [member, ...more] : store.members).map(storeMemberAddress).join(', ')
    const why =
      more.length > 0 ? `${wanted} may be any of ${places}` : `${wanted} is not a store member; these are: ${places}`
    return printErrorLines(context, `Nothing done: ${why}`)
  }
  const remaining = store.members.filter((other) => other !== member && other.votes)
  const mayFail = failureTolerance(remaining)
  const ended = await confirm(context, flags, async () => {
    await fleet.removeStoreMember(member.id, { isForced, isDryRun: true }, signal)
    const effects = [`Without ${storeMemberAddress(member)}:`, ...faultToleranceLines({ mayFail, members: remaining })]
    return { effects, question: 'Remove it from the store?' }
  })
  if (ended !== undefined) return ended
  await fleet.removeStoreMember(member.id, isForced ? { isForced } : {}, signal)
  io.stdout.write(`${storeMemberAddress(member)} is no longer a member of the store.\n`)
  // After a forced removal there may be no majority, and so no leader to wait for.
  if (isForced && mayFail < 0) {
    io.stdout.write(faultToleranceText({ mayFail, members: remaining }))
    return exitCodes.done
  }
  const isLed = ({ members }: FleetStoreMembership): boolean =>
    members.some(({ id, leads }) => leads && id !== member.id)
  if (member.behind === undefined) return await untilStore(context, flags, 'the member is removed', isLed)
  io.stdout.write(
    'Its fleetd ends now. To run units there, replace store_dir, store_listen and peers by etcd_servers.\n',
  )
  // The removed member may be the fleetd that this command is connected to.
  return await untilStore(
    context,
    flags,
    'the member is removed',
    isLed,
    'On another machine, see: fleetctl store status\n',
  )
}

/**
 * Polls the store's membership until `isWanted` holds, then prints how many member failures the store tolerates.
 *
 * @param ifGone the message to print if fleetd stops answering; if absent, that is an error
 */
async function untilStore(
  context: FleetContext,
  flags: { readonly timeout: number },
  intent: string,
  isWanted: (store: FleetStoreMembership) => boolean,
  ifGone?: string,
): Promise<number> {
  const { io } = context
  try {
    for await (const store of pollStoreMembership(context, {
      retries: ifGone === undefined,
      timeoutMs: timeoutMsOf(flags),
    })) {
      if (!isWanted(store)) continue
      io.stdout.write(faultToleranceText(store))
      return exitCodes.done
    }
    return printErrorLines(context, `Not finished after ${flags.timeout} s; ${intent}`)
  } catch (error) {
    if (isInterruption(error)) {
      io.stderr.write(`Interrupted. ${intent}\n`)
      return exitCodes.interrupted
    }
    if (ifGone === undefined || !isClusterError(error))
      return printFailure(context, 'Error waiting for the store: ', error)
    io.stdout.write(ifGone)
    return exitCodes.done
  }
}

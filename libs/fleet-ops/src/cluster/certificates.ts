/** Operations on the cluster's CA: finding machines by their certificates, revoking, renewing and rotating. */
import { type FleetAuthority, type FleetCertificate, isTransientError } from '@cluster/fleet-api'
import { assert, ok, type Result } from '@cluster/prelude'
import type { OpsContext } from '../context.ts'
import { poll, runOperation } from '../wait/poll.ts'
import { findMachine, findMachines } from './find-machine.ts'
import { isMachineUp, type MachinesById, machinesById } from './machine-label.ts'
import { readKnownMachines } from './read-snapshot.ts'

/** The machines that hold a certificate, with the address that it proves in place of the one that they report. */
export type CertifiedMachines = { readonly certificates: readonly FleetCertificate[]; readonly machines: MachinesById }

/** Repeats an idempotent request that fleetd could not serve, as while the members change their certificates. */
async function retryWhileUnavailable<Value>(context: OpsContext, request: () => Promise<Value>): Promise<Value> {
  const polling = poll<Value>(context, {
    async *attempt() {
      yield await request()
      return true
    },
    isRetryable: (error) => isTransientError(error) && error.code !== 'fleet-api/unreachable',
    firstPauseMs: 1000,
    outageMsMax: 20_000,
  })
  const reply = await polling.next()
  assert(reply.done !== true, 'without a timeout, the poll ends only after a reply')
  return reply.value
}

/** Lists the certificates with their machines. It retries for 20 s while members change theirs. @throws FleetApiError */
export async function readCertifiedMachines(context: OpsContext): Promise<CertifiedMachines> {
  const read = () => Promise.all([context.fleet.authority(context.signal), readKnownMachines(context)])
  const [{ certificates }, known] = await retryWhileUnavailable(context, read)
  const machines = certificates.map(({ machineId: id, address = '', hostName }) => {
    const machine = known.get(id) ?? ({ id, metadata: {}, state: 'lost' } as const)
    return { ...machine, primaryIp: address, hostName: known.get(id)?.hostName ?? hostName }
  })
  // A machine that waits for its successor has no certificate, and still has its name.
  const vacant = [...known.values()].filter(({ id }) => !certificates.some(({ machineId }) => machineId === id))
  return { certificates, machines: machinesById([...machines, ...vacant.filter((one) => !isMachineUp(one))]) }
}

/** Resolves machine arguments to IDs. A full ID is accepted without a certificate, so that a command can be repeated. */
export function findCertifiedMachines(
  texts: readonly string[],
  machines: MachinesById,
): Result<readonly string[], string> {
  const found = findMachines(texts, machines, (text) =>
    /^[\da-f]{32}$/.test(text) ? ok({ id: text, primaryIp: '', metadata: {} }) : findMachine(text, machines),
  )
  return found.ok ? ok(found.value.map(({ id }) => id)) : found
}

/** Polls the CA until `isDone`, or for `timeoutMs`. `isPending` selects the machines that have not done their part. */
async function waitForAuthority(
  context: OpsContext,
  timeoutMs: number | undefined,
  isPending: (certificate: FleetCertificate) => boolean | undefined,
  isDone: (pending: readonly string[], authority: FleetAuthority, elapsedMs: number) => boolean,
): Promise<AuthorityOutcome> {
  const pendingIn = ({ certificates }: FleetAuthority) =>
    certificates.filter(isPending).map(({ machineId }) => machineId)
  let last: FleetAuthority | undefined
  const polling = poll<FleetAuthority>(context, {
    async *attempt(elapsedMs) {
      const authority = await context.fleet.authority(context.signal)
      yield authority
      return isDone(pendingIn(authority), authority, elapsedMs())
    },
    firstPauseMs: 250,
    timeoutMs,
  })
  const hasEnded = await runOperation(polling, (authority) => {
    last = authority
  })
  return { isDone: hasEnded, pending: pendingIn(last ?? (await context.fleet.authority(context.signal))) }
}

/** The outcome of a wait for the CA. `pending` are the machines that have not done their part. */
export type AuthorityOutcome = { readonly isDone: boolean; readonly pending: readonly string[] }

/** The options of a wait for the CA. */
export type AuthorityWaitOptions = {
  /** Default: no limit. The change goes on after a timeout. */
  readonly timeoutMs?: number | undefined
}

/** How long machines that are up get to confirm a revocation. */
const confirmationMs = 10_000

/**
 * Waits until the revoked machines' keys are removed from the store, and the machines that are up have the new CRL.
 * `pending` are all machines that lack it.
 */
export async function waitForRevocations(
  context: OpsContext,
  revoked: readonly string[],
  machines: MachinesById,
  timeoutMs: number | undefined,
): Promise<AuthorityOutcome> {
  const lacksCrl = ({ hasCurrentCrl }: FleetCertificate) => !hasCurrentCrl
  return await waitForAuthority(context, timeoutMs, lacksCrl, (pending, { revoking }, elapsedMs) => {
    if (revoking.some((id) => revoked.includes(id))) return false
    return elapsedMs > confirmationMs || !pending.some((id) => isMachineUp(machines.get(id)))
  })
}

/** Renews all certificates, and waits for the machines that are up. The others get theirs when they return. @throws FleetApiError */
export async function renewCertificates(
  context: OpsContext,
  { timeoutMs }: AuthorityWaitOptions = {},
): Promise<AuthorityOutcome> {
  const { machines } = await readCertifiedMachines(context)
  await context.fleet.renewCertificates(context.signal)
  const isPending = ({ isRenewing }: FleetCertificate) => isRenewing
  const isDone = (pending: readonly string[]) => !pending.some((id) => isMachineUp(machines.get(id)))
  return await waitForAuthority(context, timeoutMs, isPending, isDone)
}

/**
 * Replaces the CA by one that is made now, and waits for the end. A rotation that is in progress is finished first: its
 * new CA may be known to a member that has been revoked since. After a timeout, the current rotation goes on by itself.
 * `hasBegun` is false if that is still the earlier rotation: then no CA was made, and the caller must try again.
 *
 * @throws FleetApiError
 */
export async function rotateAuthority(
  context: OpsContext,
  { timeoutMs }: AuthorityWaitOptions = {},
): Promise<AuthorityOutcome & { readonly hasBegun: boolean }> {
  const { fleet, signal } = context
  const rotate = async (): Promise<AuthorityOutcome> => {
    const next = await retryWhileUnavailable(context, () => fleet.rotateAuthority(signal))
    const isDone = (_: unknown, { fingerprint, isRotating }: FleetAuthority) => fingerprint === next && !isRotating
    return await waitForAuthority(context, timeoutMs, ({ holdsUpRotation }) => holdsUpRotation, isDone)
  }
  const before = await retryWhileUnavailable(context, () => fleet.authority(signal))
  const earlier = before.isRotating ? await rotate() : undefined
  return earlier?.isDone === false ? { ...earlier, hasBegun: false } : { ...(await rotate()), hasBegun: true }
}

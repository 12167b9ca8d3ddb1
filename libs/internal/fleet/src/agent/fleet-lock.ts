/**
 * The server side of the FleetLock protocol, with which Zincati asks before it reboots. Each fleetd speaks only for its
 * own machine, so the client's ID and group are ignored.
 *
 * @see https://coreos.github.io/zincati/development/fleetlock/protocol/
 */
import { getHeader, type Handler, type HttpResponse, readText } from '@cluster/http'
import { describeError, isClusterError } from '@cluster/prelude'
import { describeWait } from '@cluster/rollout'
import * as v from 'valibot'
import { machineNamer } from '../registry/cluster-view.ts'
import { parseStoredJson } from '../registry/stored-value.ts'
import type { AgentContext } from './context.ts'
import { windowOpensAtMs } from './reboot-agent.ts'

/** How long `pre-reboot` waits for the clearance. The request stays queued after that. */
const waitMs = 60_000
const pollMs = 500

const bodySchema = v.object({ client_params: v.object({ id: v.string(), group: v.string() }) })

const granted: HttpResponse = { status: 200 }
const refusal = (status: number, kind: string, value: string): HttpResponse => ({
  status,
  headers: [['Content-Type', 'application/json']],
  body: `${JSON.stringify({ kind, value })}\n`,
})

/** Creates the handler. It authenticates nobody, so serve it on loopback only. */
export function createFleetLockHandler(
  context: Pick<AgentContext, 'config' | 'here' | 'registry' | 'registration' | 'clock' | 'observed'>,
): Handler {
  const [{ machine, bootId }, { reboots }, { clock }] = [context.here, context.registry, context]
  const requestKey = context.registry.agent.keys.rebootRequest(machine)

  async function preReboot(signal: AbortSignal): Promise<HttpResponse> {
    const untilMs = clock.monotonicMs() + waitMs
    const before = (await reboots.read(machine, signal)).request
    if (before?.bootId !== bootId) {
      const wanted = { source: 'fleetlock', bootId, atMs: Math.floor(clock.nowMs()) } as const
      await requestKey.swap(before, { ...wanted, windowOpensAtMs: windowOpensAtMs(context) }, signal)
    }
    for (;;) {
      const { request, slot, waitsFor } = await reboots.read(machine, signal)
      if (request?.bootId !== bootId) return refusal(409, 'cancelled', 'the request for a reboot was cancelled')
      if (slot?.state === 'cleared') return granted
      const opensAtMs = slot === undefined && request.source !== 'operator' ? windowOpensAtMs(context) : undefined
      if (opensAtMs !== undefined)
        return refusal(409, 'outside_window', `reboot_window opens at ${new Date(opensAtMs).toISOString()}`)
      const view = context.observed.view()
      if (clock.monotonicMs() >= untilMs || signal.aborted)
        return refusal(
          409,
          slot === undefined ? 'no_slot' : 'draining',
          waitsFor ? describeWait(waitsFor, view && machineNamer(view)) : 'the leader has not decided yet',
        )
      await clock.sleep(pollMs, signal)
    }
  }

  /** After a reboot the leader frees the slot, when the machine has settled. Before it, the client has changed its mind. */
  async function steadyState(signal: AbortSignal): Promise<HttpResponse> {
    for (;;) {
      const { request } = await reboots.read(machine, signal)
      if (request?.source !== 'fleetlock' || request.bootId !== bootId) return granted
      if ((await requestKey.swap(request, undefined, signal)) !== undefined) return granted
    }
  }

  const routes = new Map([
    ['/v1/pre-reboot', preReboot],
    ['/v1/steady-state', steadyState],
  ])
  return async ({ method, path, headers, body, signal }) => {
    const answer = routes.get(path)
    if (answer === undefined) return refusal(404, 'not_found', `expected ${[...routes.keys()].join(' or ')}`)
    if (method !== 'POST') return refusal(405, 'method_not_allowed', 'expected POST')
    if (getHeader(headers, 'fleet-lock-protocol') !== 'true')
      return refusal(400, 'missing_header', 'expected the header "fleet-lock-protocol: true"')
    if (!parseStoredJson(bodySchema, await readText(body, { sizeBytesMax: 16 * 1024 })).ok)
      return refusal(400, 'invalid_body', 'expected {"client_params":{"id":"…","group":"…"}}')
    // A clone that is kept out of the cluster must not speak for the machine whose ID it has.
    if (!context.registration.isCurrent())
      return refusal(409, 'unavailable', 'the store cannot be reached, or this machine is not registered')
    try {
      return await answer(signal)
    } catch (error) {
      if (!isClusterError(error)) throw error
      return refusal(409, 'unavailable', describeError(error).join(': '))
    }
  }
}

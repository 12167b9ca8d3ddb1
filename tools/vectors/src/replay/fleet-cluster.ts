/**
 * A cluster like the recorded one: three fleetd on one store, each with its own listener, with a fake systemd and a
 * manual clock. Templates in the recordings (`{{m1}}`, `{{m2.ip}}`) are replaced with this cluster's values.
 */

import { Agent } from 'node:http'
import { Readable } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import { createStoreClient } from '@cluster/fleet'
import { connectFleet, createFetchFleetClient, type FleetClient } from '@cluster/fleet-api'
import { type AnyWorld, openFleetClient } from '@cluster/fleetctl/in-process'
import { type Handler, type HttpListener, readBytes, serve } from '@cluster/http'
import { createHandle, createSerialQueue } from '@cluster/prelude'
import type { ManualClock } from '@cluster/testing'
import { startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { objectIn, type RecordedCase } from '../recorded-cases.ts'
import { send } from './exchange.ts'

export type FleetAnswer = {
  readonly status: number
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>
  readonly text: string
}

export type FleetCluster = AsyncDisposable & {
  readonly cluster: TestCluster
  /** Sends a recorded request to the API, and returns the response. */
  readonly ask: (request: RecordedCase) => Promise<FleetAnswer>
  /** Lets time pass, once the requests that are on their way have been answered. */
  readonly passTime: (ms: number) => Promise<void>
  /** Opens fleetctl's API client, with the recorded endpoints redirected to this cluster. */
  readonly open: AnyWorld['openFleet']
  /** The step with this cluster's names in place of the templates. */
  readonly filledIn: <Value>(recorded: Value) => Value
}

const metadata = [{ az: 'us-west-1a', disk: 'ssd' }, { az: 'us-west-1b', disk: 'ssd' }, { az: 'us-west-1b' }]

/** A placeholder address with no listener. `open` maps it to the model store. */
const storeAddress = '127.0.0.1:1'

/** The recorded settings: fleet's TTL, and a daemon stops its units when it stops. */
const config = { agentTtlSeconds: 30, drainOnStop: true }

/** @param pageSize the API page size (`token_limit`) of the third machine, if the case sets one */
export async function openFleetCluster(pageSize: number | undefined): Promise<FleetCluster> {
  const cluster = await startCluster({ size: 3, metadata, config })
  const third = cluster.machine(2)
  if (pageSize !== undefined) {
    await third.stop()
    await third.start({ tokenLimit: pageSize })
    await cluster.clock.advance(100)
  }
  const listeners: HttpListener[] = []
  for (const { fleet } of cluster.machines) {
    const api = withTimePassing((request) => fleet().api(request), cluster.clock)
    listeners.push(await serve(api, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } }))
  }
  const agent = new Agent({ keepAlive: true })
  const names = new Map(
    cluster.machines.flatMap(({ id }, index) => [
      [`{{m${index + 1}}}`, id],
      [`{{m${index + 1}.short}}`, id.slice(0, 8)],
      [`{{m${index + 1}.ip}}`, `10.0.0.${index + 1}`],
    ]),
  )
  names.set('{{version}}', '1.0.0')
  names.set('{{etcd}}', storeAddress)
  // Requests and clock advances are serialized, so that results do not depend on the speed of the host's sockets.
  const enqueue = createSerialQueue()
  const ask: FleetCluster['ask'] = (request) =>
    enqueue(async () => {
      const index = cluster.machines.findIndex(({ id }) => id === request['on'])
      const url = listeners[Math.max(0, index)]?.url ?? ''
      const headers = { 'Content-Type': null, ...objectIn(request, 'headers') }
      const exchange = send(url, { ...request, headers }, new Map(), agent)
      await exchange.ended
      return { status: exchange.status() ?? 0, headers: exchange.headers(), text: exchange.text() }
    })
  const clientOf = (endpoint: string, machine: string): FleetClient =>
    createFetchFleetClient({
      url: endpoint,
      fetch: async (url, { method, body, headers } = {}) => {
        const path = String(url).slice(endpoint.replace(/\/+$/, '').length)
        const answer = await ask({ on: machine, method, path, headers, ...(typeof body === 'string' ? { body } : {}) })
        const { warning, 'fleet-error-code': code = '' } = answer.headers
        return new Response(answer.status === 204 ? null : answer.text, {
          status: answer.status,
          headers: warning === undefined ? {} : { Warning: String(warning), 'Fleet-Error-Code': String(code) },
        })
      },
    })
  /** fleetctl validates the settings itself. Endpoints that name this cluster are then redirected to it. */
  const open: AnyWorld['openFleet'] = async (context) => {
    const real = await openFleetClient(context)
    const { settings, clock } = context
    const [endpoint = ''] = settings.endpoint.split(',')
    const machine = cluster.machines.find(
      (_, index) => endpoint.replace(/\/$/, '') === `http://10.0.0.${index + 1}:49153`,
    )
    if (settings.debug) {
      // Only the real transport logs its requests.
      return openFleetClient({ ...context, settings: { ...settings, endpoint: listeners[0]?.url ?? '' } })
    }
    const here = await context.host.machineId()
    const found =
      endpoint === `http://${storeAddress}`
        ? settings.driver === 'etcd' &&
          createStoreClient(cluster.store, { version: 'replay', prefix: settings.etcdKeyPrefix, clock, endpoint })
        : /^unix:\/\/\/(?:var\/)?run\/fleet.sock$|^file:/.test(endpoint)
          ? settings.driver === 'API' && clientOf(endpoint, here ?? '')
          : machine !== undefined && clientOf(endpoint, machine.id)
    if (found) return { ...found, ...createHandle(() => undefined) }
    // Other endpoints go to a closed port, so that no real server at those addresses is contacted.
    const nobody = `http://${storeAddress}`
    if (real.endpoint === 'http://127.0.0.1:2379') {
      return openFleetClient({ ...context, settings: { ...settings, endpoint: nobody, requestTimeout: 60 } })
    }
    return endpoint.startsWith('http:') ? connectFleet({ endpoint: nobody, shownAs: endpoint }) : real
  }
  return {
    cluster,
    ask,
    passTime: (ms) => enqueue(() => cluster.clock.advance(Math.ceil(ms))),
    open,
    filledIn: (recorded) =>
      JSON.parse(JSON.stringify(recorded).replace(/\{\{[\w.]+\}\}/g, (name) => names.get(name) ?? name)),
    async [Symbol.asyncDispose]() {
      agent.destroy()
      await Promise.all(listeners.map((listener) => listener.close(0)))
      await cluster[Symbol.asyncDispose]()
    },
  }
}

/**
 * Advances the clock while fleetd handles a request, because the store may be unavailable. It never advances during
 * network I/O.
 */
const withTimePassing =
  (api: Handler, clock: ManualClock): Handler =>
  async (request) => {
    const answering = api({ ...request, body: Readable.from([await readBytes(request.body)]) })
    while ((await Promise.race([answering, setImmediate()])) === undefined) await clock.advance(50)
    return answering
  }

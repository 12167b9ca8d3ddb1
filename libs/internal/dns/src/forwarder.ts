/**
 * Passes queries to upstream servers, with failover. It finds forwarding loops as dnsmasq and CoreDNS do: it sends a
 * query for a random name, and sees whether that query comes back.
 */
import { randomBytes } from 'node:crypto'
import type { Clock, Logger } from '@cluster/prelude'
import { assert, getOrCreate } from '@cluster/prelude'
import dnsPacket from 'dns-packet'
import type { Exchange } from './exchange.ts'
import type { Endpoint, UpstreamStatus } from './host.ts'
import { type Query, readQuery, responseCodeOf, responseCodes, type Transport } from './message.ts'

export type Forwarder = {
  /** The first usable response, else the last error response; undefined if no server has answered. */
  readonly forward: (query: Query, transport: Transport) => Promise<Buffer | undefined>
  /** Whether this is one of our probes. If so, the server to which it was sent is no longer used. */
  readonly catchProbe: (query: Query) => boolean
  /** Probes all servers. */
  readonly status: () => Promise<readonly UpstreamStatus[]>
  /** Ends all exchanges, and starts no more. */
  readonly close: () => void
}

export type ForwarderOptions = {
  readonly upstreams: () => readonly Endpoint[]
  readonly exchange: Exchange
  readonly clock: Clock
  readonly log: Logger
}

type Upstream = Endpoint & {
  state: UpstreamStatus['state']
  /** It is new, or has failed a query since its last probe. A loop shows as a timeout, or as our own SERVFAIL. */
  needsProbe: boolean
  /** The earliest time at which a query causes a probe. */
  probeAtMs: number
  probe?: { readonly label: string; readonly done: Promise<void>; hasReturned: boolean } | undefined
}

/** Below the 5 s that glibc and musl wait. */
const exchangeTimeoutMs = 4000
/** After this time, the next server is asked as well. */
const failoverMs = 1000
const probeTimeoutMs = 2000
/** Between two probes of a server that has a problem. */
const probeIntervalMs = 5000

/** After these, glibc asks the next server too. */
const retriedCodes: readonly number[] = [
  responseCodes.serverFailure,
  responseCodes.notImplemented,
  responseCodes.refused,
]

export function createForwarder({ upstreams, exchange, clock, log }: ForwarderOptions): Forwarder {
  let known = new Map<string, Upstream>()
  const running = new Set<AbortController>()
  let isClosed = false

  function current(): readonly Upstream[] {
    const before = known
    known = new Map()
    for (const endpoint of upstreams()) {
      const key = `${endpoint.address} ${endpoint.port}`
      getOrCreate(
        known,
        key,
        (): Upstream => before.get(key) ?? { ...endpoint, state: 'good', needsProbe: true, probeAtMs: -Infinity },
      )
    }
    return [...known.values()]
  }

  function setState(upstream: Upstream, state: Upstream['state']): void {
    if (upstream.state === state || isClosed) return
    upstream.state = state
    const fields = { server: upstream.address }
    if (state === 'good') log.info('upstream server answers again', fields)
    else if (state === 'silent') log.warn('upstream server does not answer', fields)
    else log.error('forwarding loop: upstream server sends our queries back, and is not used', fields)
  }

  async function ask(upstream: Upstream, query: Query, transport: Transport, timeoutMs: number) {
    if (isClosed) return undefined
    const end = new AbortController()
    running.add(end)
    void clock.sleep(timeoutMs, end.signal).then(() => end.abort())
    const response = await exchange(upstream, query, transport, end.signal)
    running.delete(end)
    end.abort()
    return response
  }

  function probe(upstream: Upstream): Promise<void> {
    if (upstream.probe !== undefined) return upstream.probe.done
    const label = randomBytes(8).toString('hex')
    // Not below .invalid or .test, which some resolvers answer without forwarding.
    const questions = [{ type: 'TXT', name: `${label}.fleet-dns-loop-probe` } as const]
    const reading = readQuery(dnsPacket.encode({ flags: dnsPacket.RECURSION_DESIRED, questions }))
    assert(reading.kind === 'query', 'a probe is a valid query')
    const done = ask(upstream, reading.query, 'udp', probeTimeoutMs).then((response) => {
      setState(upstream, upstream.probe?.hasReturned ? 'loop' : response === undefined ? 'silent' : 'good')
      upstream.probe = undefined
      upstream.probeAtMs = clock.monotonicMs() + probeIntervalMs
      upstream.needsProbe = false
    })
    upstream.probe = { label, done, hasReturned: false }
    return done
  }

  function forward(query: Query, transport: Transport): Promise<Buffer | undefined> {
    const all = current()
    for (const upstream of all) {
      const isInDoubt = upstream.state !== 'good' || upstream.needsProbe
      if (isInDoubt && clock.monotonicMs() >= upstream.probeAtMs) void probe(upstream)
    }
    // The order of resolv.conf holds among the servers that answer: the first may know names that the others do not.
    const waiting = [...all.filter(({ state }) => state === 'good'), ...all.filter(({ state }) => state === 'silent')]
    return new Promise((resolve) => {
      let unanswered = 0
      let failure: Buffer | undefined
      let failover = new AbortController()
      const askNext = (): void => {
        failover.abort()
        const upstream = waiting.shift()
        if (upstream === undefined) {
          if (unanswered === 0) resolve(failure)
          return
        }
        if (waiting.length > 0) {
          failover = new AbortController()
          const { signal } = failover
          void clock.sleep(failoverMs, signal).then(() => signal.aborted || askNext())
        }
        unanswered += 1
        void ask(upstream, query, transport, exchangeTimeoutMs).then((response) => {
          unanswered -= 1
          if (response === undefined || retriedCodes.includes(responseCodeOf(response))) {
            upstream.needsProbe = true
            failure = response ?? failure
          } else {
            waiting.length = 0
            resolve(response)
          }
          askNext()
        })
      }
      askNext()
    })
  }

  return {
    forward,
    catchProbe({ labels: [label] }) {
      for (const upstream of known.values()) {
        if (upstream.probe === undefined || upstream.probe.label !== label) continue
        upstream.probe.hasReturned = true
        setState(upstream, 'loop')
        return true
      }
      return false
    },
    status: () =>
      Promise.all(
        current().map(async (upstream) => {
          await probe(upstream)
          return { address: upstream.address, state: upstream.state }
        }),
      ),
    close() {
      isClosed = true
      for (const end of running) end.abort()
    },
  }
}

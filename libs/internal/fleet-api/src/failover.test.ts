import { HttpError } from '@cluster/http'
import { describeError } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createFleetClient } from './client.ts'
import { FleetApiError } from './errors.ts'
import { createFailoverTransport, noEndpointError } from './failover.ts'
import type { FleetRequest, FleetResponse } from './transport.ts'

/** `crashes` takes a request and then drops the connection. `broken` answers 500. */
type State = 'well' | 'dead' | 'frozen' | 'unavailable' | 'broken' | 'crashes'

const failure = (endpoint: string, code: 'http/connection-refused' | 'http/connection-reset'): FleetApiError =>
  new FleetApiError('fleet-api/unreachable', `cannot reach ${endpoint}`, {
    cause: new HttpError(code, `${endpoint}: ${code}`),
  })

/** Three daemons, `a`, `b` and `c`, in virtual time. `received` has each request that reached one, except health checks. */
function createDaemons(initial: Readonly<Record<string, State>> = {}) {
  const clock = createManualClock()
  const states: Record<string, State> = { ...initial }
  const received: string[] = []
  const chosen: string[] = []
  const hang = async (ms: number, signal: AbortSignal | undefined): Promise<never> => {
    await clock.sleep(ms, signal)
    throw new FleetApiError(signal?.aborted === true ? 'fleet-api/aborted' : 'fleet-api/timeout', 'no answer')
  }
  const send = async (endpoint: string, { method, path, isStream, signal }: FleetRequest): Promise<FleetResponse> => {
    const state = states[endpoint] ?? 'well'
    if (state === 'dead') throw failure(endpoint, 'http/connection-refused')
    if (path !== '/health') received.push(`${method} ${endpoint}`)
    if (state === 'frozen') return await hang(10_000, signal)
    if (state === 'crashes') throw failure(endpoint, 'http/connection-reset')
    const status = { well: 200, unavailable: 503, broken: 500 }[state]
    async function* stream(): AsyncGenerator<Uint8Array> {
      yield new TextEncoder().encode('event: synced\nid: 7\ndata: {}\n\n')
      await hang(45_000, signal)
    }
    return {
      status,
      body: JSON.stringify({ machineID: endpoint, id: endpoint }),
      warnings: [],
      stream: isStream === true ? stream() : undefined,
    }
  }
  const closing = new AbortController()
  onTestFinished(() => closing.abort())
  const transport = createFailoverTransport({
    endpoints: () => ['a', 'b', 'c'],
    send,
    probePath: '/health',
    onHealthy: async (endpoint) => void chosen.push(endpoint),
    explain: (failures) => noEndpointError(failures, 'the hint'),
    clock,
    closed: closing.signal,
  })
  const fleet = createFleetClient('cluster', transport, { clock })
  /** The result or the error of a call that has settled within this time; otherwise `pending`. */
  const within = async (ms: number, call: Promise<unknown>): Promise<unknown> => {
    let result: unknown = 'pending'
    const settle = (value: unknown): void => {
      result = value
    }
    call.then(settle, settle)
    await clock.advance(0)
    await clock.advance(ms)
    return result
  }
  const restart = () => fleet.order('web.service', { kind: 'restart' })
  return { clock, states, received, chosen, fleet, within, restart }
}

describe.each(['dead', 'frozen', 'unavailable', 'broken', 'crashes'] as const)(
  'with a first member that is %s',
  (state) => {
    it('a change goes only to the next member, within a second', async () => {
      const { received, within, restart } = createDaemons({ a: state })
      expect(await within(1000, restart())).toBe('b')
      expect(received).toEqual(['PUT b'])
    })

    it('a read, and an idempotent change, move on if the member fails after its health check', async () => {
      const { states, received, fleet, within } = createDaemons()
      await within(0, fleet.engine())
      states['a'] = state
      const both = Promise.all([fleet.engine(), fleet.deleteUnit('web.service')])
      expect(await within(6000, both)).toEqual([{ machineId: 'b' }, true])
      expect(received).toContain('DELETE b')
    })
  },
)

it.each(['frozen', 'crashes', 'broken'] as const)(
  'a restart is never sent twice if the member that got it is %s',
  async (state) => {
    const { states, received, fleet, within, restart } = createDaemons()
    await within(0, fleet.engine())
    states['a'] = state
    expect(await within(60_000, restart())).toBeInstanceOf(FleetApiError)
    expect(received).toEqual(['GET a', 'PUT a'])
  },
)

it.each(['dead', 'unavailable'] as const)(
  'a restart moves on from a member that is %s, and so has not applied it',
  async (state) => {
    const { states, fleet, within, restart } = createDaemons()
    await within(0, fleet.engine())
    states['a'] = state
    expect(await within(0, restart())).toBe('b')
  },
)

it('stays with the member that worked', async () => {
  const { clock, states, fleet, within } = createDaemons({ a: 'dead' })
  await within(0, fleet.engine())
  states['a'] = 'well'
  await clock.advance(60_000)
  expect(await within(0, fleet.engine())).toEqual({ machineId: 'b' })
})

it('concurrent requests share one health check, and an idle client makes none', async () => {
  const { chosen, fleet, within } = createDaemons()
  await within(60_000, Promise.all([fleet.engine(), fleet.engine(), fleet.engine()]))
  expect(chosen).toEqual(['a'])
})

it('a watch keeps checking its member, and resumes on another one when that freezes', async () => {
  const { clock, states, received, chosen, fleet, within } = createDaemons()
  const events = fleet.watch()[Symbol.asyncIterator]()
  expect((await events.next()).value).toEqual({ kind: 'synced' })
  const lost = events.next()
  await clock.advance(10_000)
  expect(chosen.length).toBeGreaterThan(4)
  states['a'] = 'frozen'
  expect(await within(6000, lost)).toMatchObject({ value: { kind: 'disconnected' } })
  const resumed = events.next()
  await within(1000, resumed)
  expect((await resumed).value).toEqual({ kind: 'synced' })
  expect(received).toEqual(['GET a', 'GET b'])
})

it('without a healthy member, the request goes once to one that can say why', async () => {
  const { received, fleet, within } = createDaemons({ a: 'frozen', b: 'unavailable', c: 'unavailable' })
  expect(await within(6000, fleet.engine())).toMatchObject({ code: 'fleet-api/unavailable' })
  expect(received).toEqual(['GET b'])
})

it('names every member if none answers, and tries again with the next request', async () => {
  const { states, fleet, within } = createDaemons({ a: 'dead', b: 'dead', c: 'crashes' })
  expect(describeError(await within(0, fleet.engine())).join('\n')).toBe(
    'no member of the cluster can be reached\n  a: http/connection-refused\n  b: http/connection-refused\n  c: http/connection-reset\nthe hint',
  )
  states['c'] = 'well'
  expect(await within(0, fleet.engine())).toEqual({ machineId: 'c' })
})

it('an aborted request ends at once, and leaves the health check to the others', async () => {
  const { fleet, within } = createDaemons({ a: 'frozen' })
  const caller = new AbortController()
  const [aborted, other] = [fleet.engine(caller.signal), fleet.engine()]
  caller.abort()
  expect(await within(0, aborted)).toMatchObject({ code: 'fleet-api/aborted' })
  expect(await within(1000, other)).toEqual({ machineId: 'b' })
})

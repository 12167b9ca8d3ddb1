import type { FleetEvent } from '@cluster/fleet-api'
import { createFleetClient, createInProcessTransport } from '@cluster/fleet-api'
import type { HttpResponse } from '@cluster/http'
import {
  createApiRequest,
  machineIdAt,
  sleepServiceText,
  startCluster,
  type TestCluster,
} from '@cluster/testing/support/api-cluster'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

let cluster: TestCluster
beforeEach(async () => {
  cluster = await startCluster({ size: 2 })
})
afterEach(() => cluster[Symbol.asyncDispose]())

type Event = { readonly event: string; readonly id: string; readonly data: Readonly<Record<string, unknown>> }

/** Opens the stream; `next` gives the events of its next part, and lets time pass until there are some. */
async function watch(after?: string, machine = 0) {
  const stop = new AbortController()
  const headers = after === undefined ? [] : [['Last-Event-ID', after] as const]
  const request = { ...createApiRequest('GET', '/fleet/v1/watch', undefined, headers), signal: stop.signal }
  const answer: HttpResponse = await cluster.machine(machine).fleet().api(request)
  const { body } = answer
  if (typeof body !== 'object' || !(Symbol.asyncIterator in body)) throw new Error(`no stream, but ${answer.status}`)
  const parts = body[Symbol.asyncIterator]()
  const next = async (): Promise<readonly Event[]> => {
    for (;;) {
      let part: IteratorResult<string | Uint8Array> | undefined
      void parts.next().then((found) => {
        part = found
      })
      while (part === undefined) await cluster.clock.advance(100)
      const events = String(part.value)
        .split('\n\n')
        .flatMap((text) => /^event: (.*)\n(?:id: (.*)\n)?data: (.*)$/.exec(text) ?? [])
      if (events.length === 0) continue
      return Array.from({ length: events.length / 4 }, (_, index) => {
        const [, event = '', id = '', data = ''] = events.slice(index * 4, index * 4 + 4)
        return { event, id, data: JSON.parse(data) }
      })
    }
  }
  return { next, stop: () => stop.abort() }
}

const namesOf = (events: readonly Event[]): readonly string[] =>
  events.map(({ event, data }) => `${event} ${data['name'] ?? data['id'] ?? ''}`.trim())

describe('the watch', () => {
  it('begins with everything, and goes on with what changes', async () => {
    await cluster.put('a.service', sleepServiceText(), 'inactive')
    await cluster.clock.advance(1000)
    const stream = await watch()
    expect(namesOf(await stream.next())).toEqual([
      'reset',
      `machine ${machineIdAt(0)}`,
      `machine ${machineIdAt(1)}`,
      'unit a.service',
      'synced',
    ])
    await cluster.put('b.service', sleepServiceText(), 'inactive')
    expect(namesOf(await stream.next())).toContain('unit b.service')
    stream.stop()
  })

  it('tells a client that comes back what it has missed, on any machine, and nothing else', async () => {
    await cluster.put('a.service', sleepServiceText(), 'inactive')
    await cluster.put('b.service', sleepServiceText(), 'inactive')
    await cluster.clock.advance(1000)
    const first = await watch()
    const last = (await first.next()).at(-1)?.id
    first.stop()
    await cluster.ask('DELETE', '/fleet/v1/units/a.service')
    await cluster.clock.advance(1000)
    const again = await watch(last, 1)
    expect(namesOf(await again.next())).toEqual(['unit-gone a.service', 'synced'])
    again.stop()
  })

  it('tells all of it again to a client that was cut off in the middle', async () => {
    await cluster.put('a.service', sleepServiceText(), 'inactive')
    await cluster.clock.advance(1000)
    const first = await watch()
    const everything = await first.next()
    first.stop()
    for (const { id } of everything.slice(0, -1)) {
      const again = await watch(id)
      expect(namesOf(await again.next())).toEqual(namesOf(everything))
      again.stop()
    }
  })

  it('gives everything to a client from another store', async () => {
    const stream = await watch('999999')
    expect(namesOf(await stream.next())[0]).toBe('reset')
    stream.stop()
  })

  it('says when the store is away, and closes with synced when it is back', async () => {
    const stream = await watch()
    await stream.next()
    const kindsUntil = async (kind: string): Promise<readonly string[]> => {
      const kinds = (await stream.next()).map(({ event }) => event)
      return kinds.includes(kind) ? kinds : [...kinds, ...(await kindsUntil(kind))]
    }
    cluster.machine(0).kv.setUnavailable(true)
    expect(await kindsUntil('store-away')).not.toContain('machine-gone')
    cluster.machine(0).kv.setUnavailable(false)
    expect((await kindsUntil('synced')).at(-1)).toBe('synced')
    stream.stop()
  })

  it('refuses an ID that is none', async () => {
    await expect(watch('x')).rejects.toThrow('no stream, but 400')
  })
})

describe('the client', () => {
  const connect = () => createFleetClient('test', createInProcessTransport(cluster.machine(0).fleet().api))

  it('sees a new unit start, and sees it gone only when it is destroyed', async () => {
    const stop = new AbortController()
    const events: FleetEvent[] = []
    const watching = (async () => {
      for await (const event of connect().watch({ signal: stop.signal })) {
        events.push(event)
      }
    })()
    await vi.waitUntil(() => events.length > 0, 30_000)
    await cluster.put('a.service', sleepServiceText(), 'launched')
    await cluster.clock.advance(5000)
    expect(events.filter(({ kind }) => kind.endsWith('-gone'))).toEqual([])
    expect(events.findLast(({ kind }) => kind === 'state')).toMatchObject({ state: { activeState: 'active' } })
    await cluster.ask('DELETE', '/fleet/v1/units/a.service')
    await cluster.clock.advance(5000)
    expect(events.filter(({ kind }) => kind === 'unit-gone')).toEqual([{ kind: 'unit-gone', name: 'a.service' }])
    stop.abort()
    await watching
  })

  it('asks what a drain would move', async () => {
    await cluster.put('a.service', sleepServiceText(), 'launched')
    await cluster.clock.advance(5000)
    const from = (await connect().getUnit('a.service'))?.machineId ?? ''
    expect(await connect().whatIf({ drain: [from] })).toMatchObject({
      moves: [{ unit: 'a.service', from }],
      unplaced: [],
    })
  })
})

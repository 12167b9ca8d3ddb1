import { serve } from '@cluster/http'
import { systemClock } from '@cluster/prelude'
import { describe, expect, it } from 'vitest'
import { createFetchFleetClient } from './browser.ts'
import type { FleetClient, FleetClientOptions } from './client.ts'
import { connectFleet } from './connect.ts'

const options: FleetClientOptions = { clock: { ...systemClock, sleep: (_, signal) => systemClock.sleep(1, signal) } }
const message = (event: string, id: string, data = '{}'): string => `event: ${event}\nid: ${id}\ndata: ${data}\n\n`

describe.each<[string, (url: string) => FleetClient]>([
  ['Node', (endpoint) => connectFleet({ endpoint, ...options })],
  ['a browser', (url) => createFetchFleetClient({ url, ...options })],
])('watch in %s', (_, connect) => {
  /** Watches a server that gives these replies in turn, each an event stream or a status. */
  async function watch(replies: readonly (string | number)[]) {
    const targets: string[] = []
    const listener = await serve(
      ({ target }) => {
        const reply = replies[targets.push(target) - 1] ?? 403
        return typeof reply === 'number' ? { status: reply, body: '' } : { status: 200, body: reply }
      },
      { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } },
    )
    const kinds: string[] = []
    try {
      for await (const { kind } of connect(listener.url).watch()) kinds.push(kind)
    } catch (error) {
      return { targets, kinds, error }
    } finally {
      await listener.close(0)
    }
    throw new Error('the watch ended without an error')
  }

  it('resumes after the last complete batch, until the daemon refuses', async () => {
    const { targets, kinds, error } = await watch([
      `${message('reset', '')}${message('synced', '7')}${message('later-kind', '7')}event: unit\nid: 9\ndata: {"na`,
      503,
      `${message('unit', '7', '{"name":"a.service"}')}${message('synced', '9')}`,
    ])
    expect(kinds).toEqual(['reset', 'synced', 'disconnected', 'disconnected', 'unit', 'synced', 'disconnected'])
    expect(targets.map((target) => target.split('?')[1])).toEqual([undefined, 'after=7', 'after=7', 'after=9'])
    expect(error).toMatchObject({ code: 'fleet-api/refused' })
  })

  it.each([
    [404, 'fleet-api/unsupported'],
    [503, 'fleet-api/unavailable'],
  ])('throws if the first reply is %i', async (status, code) => {
    expect(await watch([status])).toMatchObject({ kinds: [], error: { code } })
  })
})

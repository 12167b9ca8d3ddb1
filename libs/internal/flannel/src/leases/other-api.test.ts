import { KvError } from '@cluster/kv'
import { createHandle, silentLogger } from '@cluster/prelude'
import { createManualClock, createModelKv } from '@cluster/testing'
import { expect, it, vi } from 'vitest'
import { createOtherApiGuard } from './other-api.ts'

const prefix = '/coreos.com/network'
const lease = `${prefix}/subnets/10.1.2.0-24`
const create = { onlyIf: { kind: 'absent' } } as const

/** A guarded v2 client of a store whose v3 API has these keys, or fails. */
async function open(v3Keys: readonly string[] | Error, isApiNamed = false) {
  const clock = createManualClock()
  const [v2, v3] = [createModelKv({ clock }), createModelKv({ clock })]
  if (v3Keys instanceof Error) vi.spyOn(v3, 'range').mockRejectedValue(v3Keys)
  else for (const key of v3Keys) await v3.put(key, '')
  const log = { ...silentLogger, warn: vi.fn(), error: vi.fn() }
  const guard = createOtherApiGuard({
    kv: v2,
    api: () => 'v2',
    isApiNamed,
    // Each call gets a client of its own, which the guard closes.
    connect: async (api) => ({ range: (...args) => ({ v2, v3 })[api].range(...args), ...createHandle(async () => {}) }),
    prefix,
    endpointsOption: '-etcd-endpoints',
    clock,
    log,
  })
  return { ...guard, clock, log }
}

it('refuses a new lease while the other API has leases, and still renews its own', async () => {
  const { kv } = await open([lease])
  await expect(kv.put(lease, '', create)).rejects.toMatchObject({
    code: 'kv/refused',
    hint: expect.stringContaining('put v3+ before the address in -etcd-endpoints'),
  })
  expect(await kv.put(lease, '')).toMatchObject({ ok: true })
  expect(await kv.put(lease, '', { onlyIf: { kind: 'value', value: '' } })).toMatchObject({ ok: true })
})

it('takes no new lease while the other API does not answer in time', async () => {
  const { kv } = await open(new KvError('kv/timeout', 'late'))
  await expect(kv.put(lease, '', create)).rejects.toMatchObject({ code: 'kv/unavailable' })
})

it('warns once if the other API refuses to be read', async () => {
  const { kv, log } = await open(new KvError('kv/refused', 'user name is empty'))
  for (const key of [lease, `${lease}0`]) expect(await kv.put(key, '', create)).toMatchObject({ ok: true })
  expect(log.warn.mock.calls).toMatchObject([[expect.stringContaining('v3 API'), { error: 'user name is empty' }]])
})

it.each([
  ['the API is named', [lease], true],
  ['the other API has only a configuration', [`${prefix}/config`], false],
  ['the store has no other API', new KvError('kv/invalid-answer', 'no gRPC'), false],
])('takes a new lease without a warning if %s', async (_, v3Keys, isApiNamed) => {
  const { kv, log } = await open(v3Keys, isApiNamed)
  expect(await kv.put(lease, '', create)).toMatchObject({ ok: true })
  expect(log.warn).not.toHaveBeenCalled()
})

it('reports leases in the other API soon after the start, and every ten minutes, also if the API is named', async () => {
  const { monitor, clock, log } = await open([lease], true)
  const stop = new AbortController()
  const monitoring = monitor(stop.signal)
  await clock.advance(5000)
  expect(log.error).toHaveBeenCalledTimes(1)
  await clock.advance(600_000)
  expect(log.error).toHaveBeenCalledTimes(2)
  stop.abort()
  await monitoring
})

import { setImmediate } from 'node:timers/promises'
import { type HttpResponse, jsonResponse, serve, textResponse } from '@cluster/http'
import { toRevision } from '@cluster/kv/internal'
import { seededRandom, silentLogger, systemClock } from '@cluster/prelude'
import { expect, it, vi } from 'vitest'
import { connectEtcd } from '../src/index.ts'
import { memoryOf } from './api-memory.ts'

const ports = { requestTimeoutMs: 20_000, clock: systemClock, random: seededRandom(1) }

it('warns once if the named API is not the one that was used before', async () => {
  await using server = await serve(() => textResponse(500, ''), { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  const memory = memoryOf(`v3 ${server.url}`)
  const log = { ...silentLogger, warn: vi.fn() }
  for (let start = 0; start < 2; start += 1) {
    await using kv = connectEtcd({ endpoints: [`v2+${server.url}`], ...ports, memory, log })
    await kv.check(server.url).catch(() => undefined)
  }
  const warnings = log.warn.mock.calls.filter(([message]) => message.includes('other API'))
  expect(warnings).toMatchObject([[expect.any(String), { hint: expect.stringContaining('replace v2+ with v3+') }]])
})

it('which API a server has is found out once', async () => {
  let requests = 0
  const node = { key: '/a', value: 'x', modifiedIndex: 3, createdIndex: 3 }
  const answer = (): HttpResponse => {
    requests += 1
    return jsonResponse(200, { action: 'get', node }, [['X-Etcd-Index', '7']])
  }
  const server = await serve(answer, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  await using kv = connectEtcd({ endpoints: [server.url], ...ports })
  await Promise.all([kv.get('/a'), kv.get('/a')])
  expect(requests).toBe(3)
  await kv.get('/a')
  expect(requests).toBe(4)
  await server.close(0)
})

it.each(['used', 'unused'])('a closed client that was %s sends no request', async (state) => {
  const node = { key: '/a', value: 'x', modifiedIndex: 3, createdIndex: 3 }
  const answer = vi.fn((): HttpResponse => jsonResponse(200, { action: 'get', node }, [['X-Etcd-Index', '7']]))
  await using server = await serve(answer, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  const kv = connectEtcd({ endpoints: [server.url], ...ports })
  if (state === 'used') await kv.get('/a')
  await kv.close()
  answer.mockClear()
  await expect(kv.put('/a', 'y')).rejects.toMatchObject({ code: 'kv/closed' })
  await expect(kv.get('/a')).rejects.toMatchObject({ code: 'kv/closed' })
  expect(answer).not.toHaveBeenCalled()
})

it('the store is usable even if the API record cannot be read or written', async () => {
  const node = { key: '/a', value: 'x', modifiedIndex: 3, createdIndex: 3 }
  const answer = (): HttpResponse => jsonResponse(200, { action: 'get', node }, [['X-Etcd-Index', '7']])
  const server = await serve(answer, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  const fail = async (): Promise<never> => {
    throw new Error('EIO')
  }
  await using kv = connectEtcd({ endpoints: [server.url], ...ports, memory: { path: '/m', read: fail, write: fail } })
  expect((await kv.get('/a'))?.value).toBe('x')
  await server.close(0)
})

it('a server that is no etcd is named, and one that is away is no reason to take the other API', async () => {
  const page = await serve(() => textResponse(404, 'no such page'), {
    listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
  })
  await using kv = connectEtcd({ endpoints: [page.url], ...ports })
  const failure = await kv.get('/a').catch((error: unknown) => error)
  expect(failure).toMatchObject({ code: 'kv/invalid-answer', message: expect.stringContaining(page.url) })
  await page.close(0)
  expect(await kv.get('/a').catch((error: unknown) => error)).toMatchObject({ code: 'kv/unavailable' })
})

it('if there is another store where one with the v3 API was, the failure says what to remove', async () => {
  const node = { key: '/a', value: 'x', modifiedIndex: 3, createdIndex: 3 }
  const answer = (): HttpResponse => jsonResponse(200, { action: 'get', node }, [['X-Etcd-Index', '7']])
  const server = await serve(answer, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  await using kv = connectEtcd({ endpoints: [server.url], ...ports, memory: memoryOf(`v3 ${server.url}`) })
  const failure = await kv.get('/a').catch((error: unknown) => error)
  expect(failure).toMatchObject({ code: 'kv/invalid-answer', hint: expect.stringContaining('remove /run/api') })
  await server.close(0)
})

it('an aborted request does not wait for the API detection', async () => {
  const stop = new AbortController()
  const server = await serve(
    () => {
      stop.abort()
      return new Promise<HttpResponse>(() => undefined)
    },
    { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } },
  )
  const { signal } = stop
  await using kv = connectEtcd({ endpoints: [server.url], ...ports })
  const outcomes = await Promise.allSettled([kv.get('/a', signal), kv.put('/a', 'x', { signal })])
  for (const outcome of outcomes) expect(outcome).toMatchObject({ reason: { code: 'kv/aborted' } })
  expect(await kv.watch('/', toRevision(1), signal)[Symbol.asyncIterator]().next()).toMatchObject({ done: true })
  await server.close(0)
})

it('the detected API is kept even if the caller has aborted', async () => {
  const stop = new AbortController()
  let hasFound = (): void => undefined
  const isFound = new Promise<void>((resolve) => {
    hasFound = resolve
  })
  let reads = 0
  const memory = {
    path: '/m',
    read: async () => {
      reads += 1
      return undefined
    },
    write: async () => hasFound(),
  }
  const node = { key: '/a', value: 'x', modifiedIndex: 3, createdIndex: 3 }
  const answer = (): HttpResponse => {
    stop.abort()
    return jsonResponse(200, { action: 'get', node }, [['X-Etcd-Index', '7']])
  }
  const server = await serve(answer, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  await using kv = connectEtcd({ endpoints: [server.url], ...ports, memory })
  await expect(kv.get('/a', stop.signal)).rejects.toMatchObject({ code: 'kv/aborted' })
  await isFound
  await setImmediate()
  await kv.get('/a')
  expect(reads).toBe(1)
  await server.close(0)
})

import { Readable } from 'node:stream'
import { omittedValue } from '@cluster/kv/internal'
import { expect, it, vi } from 'vitest'
import { connectEtcd2 } from '../src/internal.ts'
import { startV2Server } from './v2-server.ts'

// Crossing the real limit takes many seconds. src/exchange.test.ts checks its value.
vi.mock('../src/limits.ts', async (original) => ({ ...(await original<object>()), responseSizeBytesMax: 2 ** 20 }))

function* listing() {
  const escaped = `${'x'.repeat(1018)}\\u003c`.repeat(192)
  yield '{"action":"get","node":{"key":"/f","dir":true,"modifiedIndex":1,"createdIndex":1,"nodes":['
  for (let at = 0; at < 6; at++) yield `{"key":"/f/x${at}","value":"${escaped}","modifiedIndex":2,"createdIndex":2},`
  yield '{"key":"/f/unit","value":"kept","modifiedIndex":3,"createdIndex":3}]}}'
}

it('a listing that is too large is read without its long values, if the reader allows that', async () => {
  await using server = await startV2Server((_, response) => {
    response.writeHead(200, { 'Content-Type': 'application/json', 'X-Etcd-Index': 7 })
    Readable.from(listing()).pipe(response)
  })
  await using kv = connectEtcd2({ endpoints: [server.url], requestTimeoutMs: 60_000 })
  await expect(kv.range('/f')).rejects.toThrow('larger than 1 MiB')
  const { entries, revision } = await kv.range('/f', undefined, { omitValuesAboveBytes: 65_536 })
  expect([revision, entries.length]).toEqual([7, 7])
  expect(new Set(entries.map(({ value }) => value))).toEqual(new Set(['kept', omittedValue]))
})

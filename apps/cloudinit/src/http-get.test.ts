import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { systemClock } from '@cluster/prelude'
import { expect, it, onTestFinished } from 'vitest'
import { createHttpGet } from './http-get.ts'

it('an optional resource is absent after a 404, but one that is too large is an error', async () => {
  const server = createServer(({ url }, response) =>
    url === '/large' ? response.end(Buffer.alloc(9 * 1024 * 1024)) : response.writeHead(404).end(),
  )
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const get = createHttpGet(systemClock, new AbortController().signal)
  expect(await get(`${base}/missing`)).toBeUndefined()
  await expect(get(`${base}/large`)).rejects.toThrow('more than 8388608 bytes')
})

/** Stores on this machine: unix sockets, and loopback ports that another user has taken. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { getHeader, jsonResponse, serve } from '@cluster/http'
import { describeError, seededRandom } from '@cluster/prelude'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connectEtcd } from '../src/index.ts'
import { createV2Api, type EtcdConnectOptions } from '../src/internal.ts'

const common = { requestTimeoutMs: 20_000, random: seededRandom(1) }
const login = { username: 'fleet', password: 'fleetpw' }

/** A server that cuts each connection at its first data, and prints that data. It ends with its stdin. */
const squatter = `
  process.setuid(Number(process.argv[1]))
  const server = require('node:net').createServer((socket) => {
    socket.on('error', () => {})
    socket.on('data', (data) => {
      console.log(JSON.stringify(data.toString('latin1')))
      if (!data.includes('PRI * HTTP/2') || data.length > 100) socket.destroy()
    })
  })
  server.listen(0, process.argv[2], () => console.log(String(server.address().port)))
  process.stdin.resume().on('end', () => process.exit())`

/** Makes a request to a server of the user `uid`. Returns the client's error, and all that the server has received. */
async function askServerOf(uid: number, host: string, request: (url: string) => Promise<unknown>) {
  const child = spawn(process.execPath, ['-e', squatter, String(uid), host], { stdio: ['pipe', 'pipe', 'inherit'] })
  onTestFinished(() => void child.kill())
  const lines = createInterface(child.stdout)
  const [port] = await once(lines, 'line')
  let received = ''
  lines.on('line', (line) => (received += line))
  const error = await request(`http://127.0.0.1:${port}`).catch((failure: unknown) => describeError(failure).join('\n'))
  child.stdin.end()
  await once(lines, 'close')
  return { error, received }
}

const getWith =
  (options: Partial<EtcdConnectOptions>, prefix = '') =>
  async (url: string) => {
    await using kv = connectEtcd({ endpoints: [prefix + url], ...common, ...options })
    return await kv.get('/a')
  }

describe.skipIf(process.getuid?.() !== 0)('a loopback port of another user', () => {
  it.each([
    ['a named endpoint with a password', 65_534, '127.0.0.1', login],
    ['a named endpoint with a password, where a system user listens', 33, '127.0.0.1', login],
    ['a server on all addresses', 1000, '0.0.0.0', login],
    ['a default endpoint, where a system user listens', 33, '127.0.0.1', { usesLocalStore: true }],
  ])('gets no byte: %s', async (_, uid, host, options) => {
    const { error, received } = await askServerOf(uid, host, getWith(options))
    expect(error).toContain(`the user with ID ${uid} listens there`)
    expect(received).toBe('')
  })

  it('is named in the error when all of several endpoints fail', async () => {
    const { error } = await askServerOf(65_534, '0.0.0.0', (url) =>
      getWith({ ...login, endpoints: [url, url.replace('.1:', '.2:')] })(url),
    )
    expect(error).toContain('the user with ID 65534 listens there')
  })

  it('gets no password by the v3 API', async () => {
    const { error, received } = await askServerOf(65_534, '127.0.0.1', getWith(login, 'v3+'))
    expect(error).toContain('the user with ID 65534 listens there')
    expect(received).not.toContain('fleetpw')
  })

  it('gets no password from the administration API', async () => {
    const { received } = await askServerOf(65_534, '127.0.0.1', async (url) => {
      await using api = createV2Api({ endpoints: [url], ...common, ...login })
      await api.members.list()
    })
    expect(received).toBe('')
  })

  it.each([
    ['root gets the password', 0, login, 'Authorization: Basic'],
    ['any user gets a request without a password', 1000, {}, 'GET /v2/keys'],
  ])('is used if it was named: %s', async (_, uid, options, expected) => {
    expect((await askServerOf(uid, '127.0.0.1', getWith(options))).received).toContain(expected)
  })
})

it('a client of a unix socket logs in there, and stays there when it syncs', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'local-store-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'kvd.sock')
  const logins: unknown[] = []
  const listener = await serve(
    async ({ headers }) => {
      logins.push(getHeader(headers, 'authorization'))
      const answer = jsonResponse(200, {
        action: 'get',
        node: { key: '/a', value: 'x', modifiedIndex: 1, createdIndex: 1 },
      })
      return { ...answer, headers: [...(answer.headers ?? []), ['X-Etcd-Index', '1']] }
    },
    { listen: { kind: 'unix', path } },
  )
  onTestFinished(() => listener.close(0))
  expect(await getWith(login)(`unix://${path}`)).toMatchObject({ value: 'x' })
  expect(new Set(logins)).toEqual(new Set([`Basic ${btoa('fleet:fleetpw')}`]))
  await using api = createV2Api({ endpoints: [`unix://${path}`], ...common })
  await api.sync()
  expect(api.endpoints()).toEqual([`unix://${path}`])
})

it('refuses endpoints that name both APIs', () => {
  expect(() => connectEtcd({ endpoints: ['v2+http://a:1', 'v3+http://b:1'] })).toThrow('both APIs')
})

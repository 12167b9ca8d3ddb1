import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createHttpClient, type FetchRequest } from '@cluster/http'
import { silentLogger } from '@cluster/prelude'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { discoverByToken } from '../src/discovery/by-token.ts'
import { writeClusterFile } from '../src/discovery/cluster-files.ts'
import { decideMemberOrProxy, type MemberOrProxyOptions } from '../src/discovery/find-role.ts'
import { type MemoryServer, startMemoryServer } from './memory-server.ts'

let registry: MemoryServer
let folder = ''
beforeEach(async () => {
  registry = await startMemoryServer()
  folder = mkdtempSync(join(tmpdir(), 'kv-discovery-'))
})
afterEach(async () => {
  await registry[Symbol.asyncDispose]()
  rmSync(folder, { recursive: true, force: true })
})

const { signal } = new AbortController()
const read = async (url: string): Promise<string> => (await fetch(url)).text()
const put = (url: string, value: string) => fetch(url, { method: 'PUT', body: new URLSearchParams({ value }) })
const askNew = (query = '', headers = {}) => fetch(`${registry.url}/new${query}`, { method: 'POST', headers })
const newToken = async (size: number): Promise<string> => (await askNew(`?size=${size}`)).text()
const start = (url: string, name: string, options: Partial<MemberOrProxyOptions> = {}) =>
  decideMemberOrProxy({
    directory: join(folder, name),
    name,
    peerUrls: [`http://${name}:2380`],
    source: { kind: 'token', url, whenFull: 'proxy' },
    intent: 'found',
    signal,
    ...options,
  })

it('no GET or HEAD changes the store, as a web page could send one', async () => {
  await put(`${registry.url}/v2/keys/kept`, 'old')
  const paths = ['/new', '/v2/keys/kept', '/v2/keys/other', '/clock/reset', '/config/local/log', '/health', '/status']
  const ofV2 = ['members', 'members/1', 'auth/enable', 'auth/users/root', 'auth/roles/guest', 'stats/store', 'machines']
  const queries = ['', '?size=3&value=new&ttl=1&dir=true&refresh=true&quorum=true&_method=PUT']
  const state = async () => {
    const [keys, members, auth] = await Promise.all(
      ['keys/?recursive=true', 'members', 'auth/enable'].map((path) => fetch(`${registry.url}/v2/${path}`)),
    )
    return [keys?.headers.get('x-etcd-index'), await keys?.text(), await members?.text(), await auth?.text()]
  }
  const before = await state()
  for (const path of [...paths, ...ofV2.map((one) => `/v2/${one}`)]) {
    for (const query of queries) {
      for (const method of ['GET', 'HEAD']) await (await fetch(registry.url + path + query, { method })).text()
    }
  }
  expect(await state()).toEqual(before)
})

describe('/new', () => {
  it('makes another directory each time, for three members unless it is told otherwise', async () => {
    const [usual, five] = [await (await askNew()).text(), await newToken(5)]
    expect(await read(`${usual}/_config/size`)).toContain('"value":"3"')
    expect(await read(`${five}/_config/size`)).toContain('"value":"5"')
  })

  it.each(['0', '-1', 'x', '', '100'])('refuses the size %j', async (size) =>
    expect((await askNew(`?size=${size}`)).status).toBe(400),
  )

  it('tells a GET how to ask', async () => {
    const answer = await fetch(`${registry.url}/new?size=3`)
    expect([answer.status, await answer.text()]).toEqual([405, expect.stringContaining('curl -X POST')])
  })

  it('needs the right to write', async () => {
    const headers = { Authorization: `Basic ${btoa('root:pw')}` }
    const set = (path: string, body: object) =>
      fetch(`${registry.url}/v2/auth/${path}`, { method: 'PUT', headers, body: JSON.stringify(body) })
    await set('users/root', { user: 'root', password: 'pw' })
    await set('enable', {})
    await set('roles/guest', { role: 'guest', revoke: { kv: { write: ['/*'] } } })
    expect((await askNew()).status).toBe(401)
    expect((await askNew('', headers)).status).toBe(200)
  })
})

describe('at a discovery URL', () => {
  it('of seven that come at once, three found one cluster and the others are its proxies', async () => {
    const url = await newToken(3)
    const early = start(url, 'worker', { intent: 'proxy' })
    const roles = await Promise.all([early, ...[...'abcdefg'].map((name) => start(url, name))])
    const members = roles.flatMap((role) => (role.kind === 'member' ? (role.member.peerUrls ?? []) : []))
    const lists = roles.map((role) => (role.kind === 'member' ? role.member.founders?.flat() : role.peerUrls))
    expect(members).toHaveLength(3)
    expect(new Set(lists.map(String)).size).toBe(1)
    expect([...(lists[0] ?? [])].sort()).toEqual(members)
    expect(await read(url)).not.toContain('worker')
    const source = { kind: 'token', url, whenFull: 'exit' } as const
    await expect(start(url, 'late', { source })).rejects.toThrow('discovery: cluster is full')
  })

  it('a member that is restarted while it waits keeps its place; one that has lost its directory does not', async () => {
    const url = await newToken(2)
    const stop = new AbortController()
    const log = { ...silentLogger, info: () => stop.abort() }
    await expect(start(url, 'a', { signal: stop.signal, log })).rejects.toMatchObject({ name: 'AbortError' })
    await start(url, 'b')
    expect(await start(url, 'a')).toMatchObject({ member: { founders: [['http://a:2380'], ['http://b:2380']] } })
    rmSync(join(folder, 'a'), { recursive: true })
    for (const _try of [1, 2]) await expect(start(url, 'a')).rejects.toThrow('member "a" has previously registered')
  })

  it('a name that is taken is refused before it takes a place', async () => {
    const url = await newToken(2)
    await put(`${url}/1`, 'a=http://other:2380')
    await expect(start(url, 'a')).rejects.toThrow('found duplicate name')
    expect((await start(url, 'b')).kind).toBe('member')
  })

  it.each([
    ['_config/size', 'many', 'size key is bad'],
    ['_config/size', '0', 'size key is bad'],
    ['1', 'hello', 'the key 1 is not NAME=URL'],
  ])('%s = %s is refused', async (key, value, words) => {
    const url = await newToken(2)
    await put(`${url}/${key}`, value)
    await expect(start(url, 'a')).rejects.toThrow(words)
  })

  it.each([
    ['/v2/keys/unknown', '100: Key not found (/unknown)'],
    ['/elsewhere', 'bad discovery endpoint'],
  ])('%s is refused', (path, words) => expect(start(registry.url + path, 'a')).rejects.toThrow(words))

  it('lost answers are asked for again, ever more slowly, and a registration counts once', async () => {
    await using real = createHttpClient()
    const pauses: number[] = []
    const lossy = async (request: FetchRequest) => {
      const response = await real.fetch(request)
      if (request.method === 'PUT' && pauses.length < 5) throw new Error('lost')
      return response
    }
    const found = await discoverByToken({
      url: await newToken(1),
      candidate: { name: 'a', peerUrls: ['http://a:1', 'http://a:2'], registeredAs: undefined, onRegister: () => {} },
      client: { fetch: lossy },
      clock: { sleep: async (ms) => void pauses.push(ms) },
      log: silentLogger,
      signal,
    })
    expect(found).toEqual({ founders: [['http://a:1', 'http://a:2']], isFounder: true })
    expect(pauses).toEqual([2000, 4000, 8000, 16_000, 16_000])
  })
})

describe('the data directory', () => {
  it('of a member needs no registry, and knows the founders even if its log is empty', async () => {
    const url = await newToken(2)
    const [first] = await Promise.all([start(url, 'a'), start(url, 'b')])
    mkdirSync(join(folder, 'a/log'))
    await fetch(`${url}?recursive=true`, { method: 'DELETE' })
    expect(await start(url, 'a')).toEqual(first)
    await expect(start(url, 'a', { intent: 'proxy' })).rejects.toThrow('holds the data of a member')
  })

  it('of a proxy wins over the settings, and is never that of a member too', async () => {
    writeClusterFile(join(folder, 'a'), 'proxy/cluster', { PeerURLs: ['http://b:2380'] })
    const url = await newToken(1)
    expect(await start(url, 'a')).toEqual({ kind: 'proxy', peerUrls: ['http://b:2380'] })
    mkdirSync(join(folder, 'a/log'))
    await expect(start(url, 'a')).rejects.toThrow('Both member and proxy directories exist')
  })
})

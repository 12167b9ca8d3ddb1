/** Real kvd processes under wrong clocks, pauses and conflicting membership changes. The tests share one cluster. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { freePort } from '@cluster/testing/support/free-port'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { kvdCommand, type ServerProcess, startServer } from '../src/server-process.ts'
import { openPrograms } from './programs.ts'

const yearMs = 365 * 86_400_000
const eventually = { timeout: 60_000, interval: 100 }
const [node = '', script = ''] = kvdCommand(resolve(import.meta.dirname, '../../..'))
const folder = mkdtempSync(join(tmpdir(), 'cluster-operator-'))
const peerUrls: string[] = []
let servers: ServerProcess[] = []

/** Each member reads its clock offset from a file when it starts, and again on SIGWINCH. */
const clockFile = (at: number): string => join(folder, `clock${at}`)
const preloadOf = (at: number): string => `
  const { now } = Date
  const read = () => Number(require('node:fs').readFileSync(${JSON.stringify(clockFile(at))}, 'utf8'))
  let aheadMs = read()
  if (require('node:worker_threads').isMainThread) process.on('SIGWINCH', () => { aheadMs = read() })
  Date.now = () => now() + aheadMs`

async function restartAll(aheadMs: readonly number[]): Promise<void> {
  await Promise.all(servers.map(({ stop }) => stop('SIGKILL')))
  servers = []
  const starting = aheadMs.map(async (ms, at) => {
    const preload = join(folder, `clock${at}.cjs`)
    writeFileSync(preload, preloadOf(at))
    writeFileSync(clockFile(at), String(ms))
    // The first member campaigns first, so it usually leads.
    const flags = ['--election-timeout', at === 0 ? '600' : '1500']
    const command = [node, '--require', preload, script]
    servers[at] = await startServer({ command, flags, folder: join(folder, `n${at}`), cluster: { peerUrls, at } })
  })
  for (const result of await Promise.allSettled(starting)) if (result.status === 'rejected') throw result.reason
}

beforeAll(async () => {
  while (peerUrls.length < 3) peerUrls.push(`http://127.0.0.1:${await freePort()}`)
  await restartAll([yearMs, 0, 0])
})
afterAll(async () => {
  await Promise.all(servers.map(({ stop }) => stop('SIGKILL')))
  rmSync(folder, { recursive: true, force: true })
})

const urlOf = (at: number, path: string): string => `${servers[at]?.clientUrl}${path}`
const textOf = async (at: number, path: string, init?: RequestInit) => (await fetch(urlOf(at, path), init)).text()
const put = (at: number, key: string, fields: Record<string, string>) =>
  textOf(at, `/v2/keys/${key}`, { method: 'PUT', body: new URLSearchParams(fields) })
const putLease = (key: string) =>
  expect.poll(() => put(0, key, { value: 'x', ttl: '86400' }), eventually).toContain('"ttl"')
const nodeOf = async (at: number, key: string) => JSON.parse(await textOf(at, `/v2/keys/${key}?quorum=true`)).node
const signal = (at: number, name: NodeJS.Signals) => process.kill(servers[at]?.pid ?? Number.NaN, name)

async function kvctl(line: string): Promise<readonly [code: number | null, output: string]> {
  await using programs = openPrograms()
  const program = programs.start(
    `kvctl --endpoints ${urlOf(0, '')} --no-sync --timeout 60s --total-timeout 60s ${line}`,
  )
  return [await program.ended, program.said()]
}

/** The TTL of a key, and the time until its `expiration` by the true clock, both in days. */
async function lifetimeOf(key: string): Promise<readonly number[]> {
  const { ttl, expiration } = await nodeOf(1, key)
  return [ttl / 86_400, (Date.parse(expiration) - Date.now()) / 86_400_000].map(Math.round)
}

it('one clock that is a year ahead at a cold start does not move the time of the cluster', async () => {
  await putLease('lease')
  expect(await lifetimeOf('lease')).toEqual([1, 1])
})

it('kvctl reset-clock corrects a time that most clocks have set a year ahead, and keeps the TTLs', async () => {
  await restartAll([yearMs, yearMs, yearMs])
  await putLease('later')
  expect(await lifetimeOf('later')).toEqual([1, 366])
  for (const at of [0, 1, 2]) {
    writeFileSync(clockFile(at), '0')
    signal(at, 'SIGWINCH')
  }
  await expect.poll(() => textOf(0, '/status'), eventually).toContain('run kvctl reset-clock')
  expect(await kvctl('reset-clock')).toEqual([0, expect.stringMatching(/^Set the cluster's time back by 3153\d{4} s/)])
  expect(await lifetimeOf('later')).toEqual([1, 1])
})

it('a paused member does not apply the write of a client that hung up during the pause', async () => {
  signal(2, 'SIGSTOP')
  const stale = request(urlOf(2, '/v2/keys/config?value=stale'), { method: 'PUT', agent: false })
  await new Promise((sent) => stale.on('error', () => undefined).end(() => sent(undefined)))
  stale.destroy()
  await Promise.all([
    delay(2500),
    expect.poll(() => put(1, 'config', { value: 'fresh' }), eventually).toContain('"fresh"'),
  ])
  signal(2, 'SIGCONT')
  await expect.poll(() => put(2, 'after', { value: 'resumed' }), eventually).toContain('"resumed"')
  expect((await nodeOf(2, 'config')).value).toBe('fresh')
})

it('of two requests at different members for the same peer URL, one gets 409', async () => {
  const url = `http://127.0.0.1:${await freePort()}`
  const add = async (at: number, peerURLs: readonly string[]) => {
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ peerURLs }) }
    return (await fetch(urlOf(at, '/v2/members?learner=true'), init)).status
  }
  // The second URL gives the two requests different member IDs, as a retry a second later does.
  const statuses = await Promise.all([add(1, [url]), add(2, [url, `http://127.0.0.1:${await freePort()}`])])
  expect(statuses.sort()).toEqual([201, 409])
})

it('kvctl member remove refuses to take the majority away, unless it is forced', async () => {
  const { member } = JSON.parse(await textOf(1, '/status'))
  const dead = JSON.parse(await textOf(2, '/status')).member
  await servers[2]?.stop('SIGKILL')
  await expect.poll(() => textOf(0, '/status'), eventually).toContain(`member ${dead} is not reached`)
  expect(await kvctl(`member remove ${member}`)).toEqual([1, expect.stringMatching(/without a majority.*--force/)])
  await expect.poll(() => put(0, 'still', { value: 'writable' }), eventually).toContain('"writable"')
  expect(await kvctl(`member remove --force ${member}`)).toEqual([0, `Removed member ${member} from cluster\n`])
})

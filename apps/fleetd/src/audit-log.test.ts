import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, truncateSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { createAuditLog } from './audit-log.ts'

let folder = ''
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'cluster-audit-'))
})
afterEach(() => rmSync(folder, { recursive: true }))

it('the audit log records every change, and denied requests cannot flood it', async () => {
  const path = join(folder, 'audit.log')
  let nowMs = 0
  const { record: audit, flush } = createAuditLog(path, { ...createManualClock(), nowMs: () => nowMs }, silentLogger)
  const refuse = () =>
    audit({ user: 'guest', method: 'GET', path: `/${'x'.repeat(10_000)}`, status: 401, rule: 'x'.repeat(10_000) })
  const change = () => audit({ user: 'ann', method: 'DELETE', path: '/a', status: 204, rule: 'role admin may submit' })
  for (let count = 0; count < 1000; count++) {
    refuse()
    change()
  }
  nowMs = 60_000
  refuse()
  await flush()
  const users = readFileSync(path, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line).user)
  expect(users.filter((user) => user === 'ann')).toHaveLength(1000)
  expect(users.filter((user) => user === 'guest')).toHaveLength(60 + 1 + 1)
  expect(statSync(path).size).toBeLessThan(200_000)
  expect(statSync(path).mode & 0o777).toBe(0o600)
})

it('failed requests with long paths do not displace the entry of a change', async () => {
  const path = join(folder, 'audit.log')
  const { record: audit, flush } = createAuditLog(path, createManualClock(), silentLogger)
  const long = '"'.repeat(16_000)
  // One user's open requests, whose clients hang up together.
  for (let count = 0; count < 256; count++) audit({ user: 'ann', method: 'PUT', path: long, status: 500, rule: long })
  const longestPath = `/fleet/v1/units/${'%61'.repeat(247)}.service/step-request`
  audit({ user: 'ann', method: 'PUT', path: longestPath, status: 204, rule: 'role deployer may submit' })
  await flush()
  expect(readFileSync(path, 'utf8').includes(longestPath)).toBe(true)
})

const fullBytes = 10 * 2 ** 20
const changeBy = (user: string) => ({ user, method: 'DELETE', path: '/a', status: 204, rule: 'an admin may' })

it('a full audit log is rotated, and only nine old files are kept', async () => {
  const path = join(folder, 'audit.log')
  const { record: audit, flush } = createAuditLog(path, createManualClock(), silentLogger)
  for (let count = 1; count <= 12; count++) {
    audit(changeBy(`user ${count}`))
    await flush()
    truncateSync(path, fullBytes)
  }
  const names = readdirSync(folder).sort()
  const firstUserIn = (name: string) => /user (\d+)/.exec(readFileSync(join(folder, name)).toString('utf8', 0, 99))?.[1]
  expect(names.map(firstUserIn).join()).toBe('12,11,10,9,8,7,6,5,4,3')
  expect(names.map((name) => statSync(join(folder, name)).mode & 0o777)).toEqual(names.map(() => 0o600))
})

it('a symbolic link such as /dev/stdout is not rotated', async () => {
  const [path, target] = [join(folder, 'link'), join(folder, 'target')]
  symlinkSync(target, path)
  const { record: audit, flush } = createAuditLog(path, createManualClock(), silentLogger)
  audit(changeBy('ann'))
  await flush()
  truncateSync(target, fullBytes)
  audit(changeBy('ann'))
  await flush()
  expect(readdirSync(folder).sort()).toEqual(['link', 'target'])
})

it('a file that blocks delays neither callers nor the shutdown, and the queue keeps its order and its limit', async () => {
  const path = join(folder, 'pipe')
  execFileSync('mkfifo', [path])
  const clock = createManualClock()
  const errors: string[] = []
  const { record, flush } = createAuditLog(path, clock, { ...silentLogger, error: (text) => void errors.push(text) })
  for (let count = 0; count < 100; count++) record({ ...changeBy(String(count)), change: 'x'.repeat(100_000) })
  await Promise.all([flush(), clock.advance(5000)])

  // Also open for writing, so that the pipe does not end between two batches.
  const pipe = await open(path, 'r+')
  let text = ''
  while (!text.endsWith('slow"}\n')) {
    const { buffer, bytesRead } = await pipe.read()
    text += buffer.toString('utf8', 0, bytesRead)
  }
  await flush()
  await pipe.close()
  const lines = text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
  expect(lines.map(({ user, leftOut }) => user ?? leftOut)).toEqual([
    ...Array.from({ length: 42 }, (_, count) => String(count)),
    '58 entries: the disk was too slow',
  ])
  expect(errors).toEqual([expect.stringContaining('drops entries'), expect.stringContaining('its disk hangs')])
})

it.each([401, 403, 429])(
  'a flood of refusals with %i is cut off, and hides no refusal of another user',
  async (status) => {
    const path = join(folder, 'audit.log')
    const { record, flush } = createAuditLog(path, createManualClock(), silentLogger)
    for (let count = 0; count < 100; count++) record({ ...changeBy('eve'), status })
    record({ ...changeBy('ann'), status })
    record(changeBy('eve'))
    await flush()
    const lines = readFileSync(path, 'utf8').trim().split('\n')
    expect(lines.slice(60).map((line) => JSON.parse(line))).toMatchObject([
      { user: 'eve', leftOut: expect.any(String) },
      { user: 'ann', status },
      { user: 'eve', status: 204 },
    ])
  },
)

import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@cluster/prelude'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { createAuditLog } from './audit-log.ts'

let folder = ''
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'cluster-audit-'))
})
afterEach(() => rmSync(folder, { recursive: true }))

it('the audit log records every change, and denied requests cannot flood it', () => {
  const path = join(folder, 'audit.log')
  let nowMs = 0
  const audit = createAuditLog(path, { nowMs: () => nowMs }, silentLogger)
  const refuse = () =>
    audit({ user: 'guest', method: 'GET', path: `/${'x'.repeat(10_000)}`, status: 401, rule: 'x'.repeat(10_000) })
  const change = () => audit({ user: 'ann', method: 'DELETE', path: '/a', status: 204, rule: 'role admin may submit' })
  for (let count = 0; count < 1000; count++) {
    refuse()
    change()
  }
  nowMs = 60_000
  refuse()
  const users = readFileSync(path, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line).user)
  expect(users.filter((user) => user === 'ann')).toHaveLength(1000)
  expect(users.filter((user) => user === 'guest')).toHaveLength(60 + 1 + 1)
  expect(statSync(path).size).toBeLessThan(200_000)
  expect(statSync(path).mode & 0o777).toBe(0o600)
})

const fullBytes = 10 * 2 ** 20
const changeBy = (user: string) => ({ user, method: 'DELETE', path: '/a', status: 204, rule: 'an admin may' })

it('a full audit log is rotated, and only nine old files are kept', () => {
  const path = join(folder, 'audit.log')
  const audit = createAuditLog(path, { nowMs: () => 0 }, silentLogger)
  for (let count = 1; count <= 12; count++) {
    audit(changeBy(`user ${count}`))
    truncateSync(path, fullBytes)
  }
  const names = readdirSync(folder).sort()
  const firstUserIn = (name: string) => /user (\d+)/.exec(readFileSync(join(folder, name)).toString('utf8', 0, 99))?.[1]
  expect(names.map(firstUserIn).join()).toBe('12,11,10,9,8,7,6,5,4,3')
  expect(names.map((name) => statSync(join(folder, name)).mode & 0o777)).toEqual(names.map(() => 0o600))
})

it('a symbolic link such as /dev/stdout is not rotated', () => {
  const [path, target] = [join(folder, 'link'), join(folder, 'target')]
  symlinkSync(target, path)
  const audit = createAuditLog(path, { nowMs: () => 0 }, silentLogger)
  audit(changeBy('ann'))
  truncateSync(target, fullBytes)
  audit(changeBy('ann'))
  expect(readdirSync(folder).sort()).toEqual(['link', 'target'])
})

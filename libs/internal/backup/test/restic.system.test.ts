/** The real restic, and what only root can set up: mounts, devices, owners and capabilities. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { systemClock as clock } from '@cluster/prelude'
import type { BackupResult } from '@cluster/rollout'
import { createWorld, type Machine } from '@cluster/testing/support/backup-world'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { machinePorts } from '../src/index.ts'
import { removeTree, resolveLinks } from '../src/safe-path.ts'
import { testRepositoryContract } from './repository-contract.ts'

vi.setConfig({ testTimeout: 180_000 })

const realRestic = machinePorts.repository
const sh = (directory: string, script: string): string =>
  execFileSync('sh', ['-ec', script], { cwd: directory, encoding: 'utf8' })

function environmentOn({ path, write }: Machine, password = 'secret'): string {
  const lines = [`REPOSITORY=${path('/repository')}`, `CACHE_DIR=${path('/cache')}`, `PASSWORD=${password}`]
  write({ [`/${password}.env`]: lines.map((line) => `RESTIC_${line}\n`).join('') })
  return path(`/${password}.env`)
}

describe('restic', () =>
  testRepositoryContract((machine) => {
    const callWith = (password?: string) =>
      machine.context({ clock, environmentFile: environmentOn(machine, password) })
    return { repository: realRestic, call: callWith(), withWrongPassword: () => callWith('wrong') }
  }))

it('a restore keeps owners and whiteouts, and takes out pipes, devices, setuid bits and capabilities', async () => {
  const home = createWorld().machine('node1', { '/var/lib/db/': '' })
  const [real, db] = [{ repository: realRestic, clock, environmentFile: environmentOn(home) }, home.path('/var/lib/db')]
  sh(
    db,
    `mkdir "$(printf '\\377')"; touch rows capable "$(printf '\\377')/sh"; chown 999:70 rows; chmod 4755 */sh
    setcap cap_setuid+ep capable; mknod disk b 8 0; mknod memory c 1 1; mknod gone c 0 0; mkfifo pipe
    ln -s rows inner; ln -s /etc outer`,
  )
  await home.backup({}, real)
  removeTree(db)
  const { snapshot = { id: '', atMs: 0 } } = await home.task({ action: 'stage' }, real)
  expect((await home.task({ action: 'install', snapshot }, real)).stripped).toHaveLength(4)
  expect(sh(db, 'getcap -r .; find . -perm /6000; stat -c "%n %u:%g" [a-z]*').trim().split('\n')).toEqual([
    ...['capable 0:0', 'gone 0:0', 'inner 0:0', 'outer 65534:0', 'rows 999:70'],
  ])
  expect(() => resolveLinks(home.root, `${db}/outer`)).toThrow('is a link that a unit or a user other than root')
})

it('a verification needs no lock, finds a corrupt and a missing pack, and passes after the documented repair', async () => {
  const home = createWorld({ mode: 'live' }).machine('node1', { '/var/lib/db/': '' })
  const real = { repository: realRestic, clock, environmentFile: environmentOn(home) }
  const restic = (script: string) => sh(home.root, `set -a; . ${real.environmentFile}; ${script}`)
  const verify = async ({ snapshot = { id: '', atMs: 0 } }: BackupResult) =>
    (await home.task({ action: 'verify', snapshot }, real)).failure
  restic('head -c 1M /dev/urandom > var/lib/db/rows')
  const first = await home.backup({}, real)
  // No command could create its lock in here.
  restic('rmdir repository/locks; touch repository/locks')
  expect(await verify(first)).toBeUndefined()
  restic('rm repository/locks; mkdir repository/locks')
  const pack = restic('ls -S repository/data/*/* | head -n 1').trim()
  restic(`dd if=/dev/zero of=${pack} bs=1k count=1 conv=notrunc status=none`)
  expect(await verify(first)).toMatchObject({ kind: 'damaged', text: expect.stringContaining('cannot be restored') })
  restic(`rm ${pack}`)
  expect(await verify(first)).toMatchObject({ kind: 'damaged', text: expect.stringContaining('does not exist') })
  restic('restic rebuild-index')
  await home.backup({}, real)
  expect(await verify(await home.backup({}, real))).toBeUndefined()
})

/** Mounts a directory of the machine on another one, until the test ends. */
function bind({ path, mount }: Machine, from: string, to: string): void {
  execFileSync('mount', ['--bind', path(from), path(to)])
  onTestFinished(() => void execFileSync('umount', [path(to)]))
  mount(to)
}

it('during a pass, restic can follow no link in a place or in a mount inside it', async () => {
  const files = { '/var/lib/db/wal 1/': '', '/disk/log': 'rows', '/keys/key': 'secret' }
  const home = createWorld({ mode: 'live' }).machine('node1', files)
  bind(home, '/disk', '/var/lib/db/wal 1')
  // The survey before a pass refuses such links. restic runs the probe in its own mount namespace, after the survey, so
  // the probe plays a unit that wins the race, and then reads as restic would.
  const probe = [
    'cd /run/fleet-data/state/db',
    ...['/var/lib/db/link', '/disk/link'].map((link) => `ln -s ${home.path('/keys')} ${home.path(link)}`),
    '[ -L link ] && [ -L "wal 1/link" ]',
    `cat "wal 1/log" link/key "wal 1/link/key" > ${home.path('/read')}; echo secret`,
  ].join(' && ')
  mkdirSync(home.path('/bin'))
  writeFileSync(home.path('/bin/password'), `#!/bin/sh\n${probe}\n`, { mode: 0o755 })
  const lines = [
    `REPOSITORY=${home.path('/repository')}`,
    `CACHE_DIR=${home.path('/cache')}`,
    `PASSWORD_COMMAND=${home.path('/bin/password')}`,
  ]
  home.write({ '/probe.env': lines.map((line) => `RESTIC_${line}\n`).join('') })
  const result = await home.backup({}, { repository: realRestic, clock, environmentFile: home.path('/probe.env') })
  expect([result.failure, result.snapshot?.bytes, sh(home.root, 'cat read')]).toEqual([undefined, 4, 'rows'])
})

it('deleting a tree stops at a bind mount', () => {
  const machine = createWorld().machine('node1', { '/copy/inner/': '', '/disk/rows': 'rows' })
  bind(machine, '/disk', '/copy/inner')
  expect(() => removeTree(machine.path('/copy'))).toThrow('/copy/inner is a mount point')
  expect(machine.read('/disk')).toEqual({ rows: 'rows' })
})

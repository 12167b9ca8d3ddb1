import { readdirSync, statSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import { createWorld } from '@cluster/testing/support/backup-world'
import { assert, expect, it } from 'vitest'
import { DataFailureError } from '../src/failure.ts'

const gibibyte = 2 ** 30

async function openWorld() {
  const { machine, repository } = createWorld()
  const [home, other] = [machine('node1', { '/var/lib/db/base/1': 'rows' }), machine('node2')]
  const { snapshot } = await home.backup()
  assert(snapshot)
  repository.calls.length = 0
  const scratch = () => readdirSync(other.path('/var/tmp')).map((name) => other.path(`/var/tmp/${name}`))
  const verify = (signal = new AbortController().signal) => other.task({ action: 'verify', snapshot }, { signal })
  return { repository, home, other, snapshot, scratch, verify }
}

it('a verification restores the snapshot where only root can look, and leaves nothing behind', async () => {
  const { repository, other, snapshot, scratch, verify } = await openWorld()
  const { port } = repository
  const [restore, seen] = [port.restore, [] as unknown[]]
  Object.assign(port, {
    async restore(...given: Parameters<typeof restore>) {
      await restore(...given)
      seen.push(
        scratch().map((path) => statSync(path).mode & 0o777),
        Object.values(other.read('/var/tmp')),
      )
    },
  })
  expect(await verify()).toEqual({ snapshot })
  expect(seen).toEqual([[0o700], ['rows']])
  expect(repository.calls).toContain('check')
  expect([scratch(), other.read('/')]).toEqual([[], {}])
})

it('a verification works while another run has locked the repository', async () => {
  const { repository, snapshot, verify } = await openWorld()
  repository.fault = 'locked'
  expect(await verify()).toEqual({ snapshot })
})

it('a verification fails if the repository is damaged, or has lost the snapshot', async () => {
  const { repository, scratch, verify } = await openWorld()
  repository.isDamaged = true
  expect(await verify()).toMatchObject({ failure: { kind: 'damaged', hint: expect.stringContaining('repair') } })
  repository.snapshots = []
  expect(await verify()).toMatchObject({ failure: { kind: 'no-snapshot' } })
  expect(scratch()).toEqual([])
})

it.each([
  ['is a first pass', { tags: ['partial'] }],
  ['belongs to another instance', { tags: ['complete', 'instance=2'] }],
  ['has none of the places', { paths: ['/run/fleet-data/state/other'] }],
])('a snapshot that a restore would not take is not verified: it %s', async (_, change) => {
  const { repository, verify } = await openWorld()
  for (const each of repository.snapshots) Object.assign(each, change)
  expect(await verify()).toMatchObject({ failure: { kind: 'no-snapshot' } })
})

it('a snapshot whose content is corrupt counts as damage, although the check passes', async () => {
  const { repository, verify } = await openWorld()
  repository.before = (operation) => {
    if (operation === 'restore') throw new DataFailureError({ kind: 'failed', text: 'ciphertext verification failed' })
  }
  expect(await verify()).toMatchObject({ failure: { kind: 'damaged', text: expect.stringContaining('ciphertext') } })
})

it('errors during a prune by a backup are not taken for damage', async () => {
  const { repository, snapshot, verify } = await openWorld()
  const [own] = repository.snapshots
  assert(own)
  repository.snapshots.push({ ...own, id: 'e'.repeat(64) })
  repository.before = (operation) => {
    if (operation !== 'check') return
    repository.isDamaged = repository.snapshots.length > 1
    repository.snapshots = [own]
  }
  expect(await verify()).toEqual({ snapshot })
})

it.each(['failed', 'unreachable'] as const)(
  'a verification is repeated after the error %s during a prune',
  async (kind) => {
    const { repository, snapshot, verify } = await openWorld()
    const [own] = repository.snapshots
    assert(own)
    repository.snapshots.push({ ...own, id: 'e'.repeat(64) })
    repository.before = (operation) => {
      if (operation !== 'check' || repository.snapshots.length === 1) return
      repository.snapshots = [own]
      throw new DataFailureError({ kind, text: 'a pack has vanished' })
    }
    expect(await verify()).toEqual({ snapshot })
  },
)

it('a verification does not begin a restore that would use the reserve of the disk', async () => {
  const { repository, other, verify } = await openWorld()
  other.disk.freeBytes = 5 * gibibyte + 1
  expect(await verify()).toMatchObject({ failure: { kind: 'no-space' } })
  expect(repository.calls).not.toContain('restore')
})

it.each([
  [20, 2],
  [1000, 5],
])('on a disk of %i GiB, a verification leaves %i GiB free', async (total, reserve) => {
  const { other, snapshot } = await openWorld()
  const host = { ...other.context().host, totalBytes: () => total * gibibyte }
  const failureWith = async (spareBytes: number) => {
    other.disk.freeBytes = reserve * gibibyte + spareBytes
    return (await other.task({ action: 'verify', snapshot }, { host })).failure?.kind
  }
  expect([await failureWith(1), await failureWith(2 ** 20)]).toEqual(['no-space', undefined])
})

it('a verification stops when the disk fills during the restore', async () => {
  const { repository, other, scratch, verify } = await openWorld()
  repository.before = async (operation) => {
    if (operation !== 'restore') return
    other.disk.freeBytes = gibibyte
    for (let turn = 0; turn < 5; turn++) await setImmediate()
  }
  expect([await verify(), scratch()]).toMatchObject([{ failure: { kind: 'no-space' } }, []])
})

it('a verification does not restore into memory', async () => {
  const { other, verify } = await openWorld()
  other.mount('/var/tmp', 'tmpfs')
  expect(await verify()).toMatchObject({ failure: { kind: 'no-space', text: '/var/tmp on node2 is in memory' } })
})

it('a verification that is stopped deletes its scratch directory', async () => {
  const { repository, scratch, verify } = await openWorld()
  const stop = new AbortController()
  repository.before = (operation) => operation === 'restore' && stop.abort(new Error('stopped'))
  expect([await verify(stop.signal), scratch()]).toMatchObject([{ failure: { text: 'stopped' } }, []])
})

it.each([
  ['/var/backups/shop', true, []],
  ['local:backups', true, []],
  ['/mnt/nfs/shop', false, []],
  ['rest:http://user:p%40ss@localhost:8000/shop', true, ['::1']],
  ['s3:127.0.0.1:9000/backups', true, ['127.0.0.1']],
  ['sftp:restic@10.0.0.1:/srv/shop', true, ['10.0.0.1']],
  ['sftp://restic@[fd00::2]:2222//srv/shop', false, ['fd00::2']],
  ['s3:https://s3.example.org/backups/a@b', false, ['192.0.2.1']],
  ['rest:http+unix:///run/rest.socket:/shop', true, ['::1']],
  ['rest:http://0.0.0.0:8000/shop', true, ['0.0.0.0']],
  ['rclone:backups', true, []],
  ['b2:localhost:shop', false, []],
  ['rclone:/var/backups/shop', true, []],
  ['rclone::local:/mnt/nfs/shop', false, []],
])('a backup to %s reports that the repository is on its own machine: %s', async (address, isLocal, addresses) => {
  const { machine, repository } = createWorld()
  const home = machine('node1', { '/var/lib/db/1': 'rows' })
  home.mount('/mnt/nfs', 'nfs4')
  repository.address = address
  expect((await home.backup()).repository).toEqual({ isLocal, addresses })
})

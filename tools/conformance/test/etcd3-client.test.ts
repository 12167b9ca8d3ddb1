/** An unmodified client library of the v3 API on kvd. */
import { Etcd3, EtcdLockFailedError } from 'etcd3'
import { describe, expect, it, onTestFinished } from 'vitest'
import { waitUntil } from '../src/other-programs.ts'
import { startV3Store } from './v3-store.ts'

describe("npm's etcd3", () => {
  const connectTwo = (urls: readonly string[]): readonly [Etcd3, Etcd3] => {
    const clients = [new Etcd3({ hosts: urls[0] ?? '' }), new Etcd3({ hosts: urls[1] ?? '' })] as const
    onTestFinished(() => {
      for (const client of clients) client.close()
    })
    return clients
  }

  it('locks, elects, watches and runs transactions through different members', async () => {
    await using store = await startV3Store(3)
    const [one, other] = connectTwo(store.urls)

    const lock = await one.lock('lock').acquire()
    await expect(other.lock('lock').acquire()).rejects.toBeInstanceOf(EtcdLockFailedError)
    await lock.release()
    expect(await other.lock('lock').do(() => 'held')).toBe('held')

    const first = await one.election('boss').campaign('one').wait()
    const observer = await other.election('boss').observe()
    const second = other.election('boss').campaign('other')
    await waitUntil(
      'the second candidate waits',
      [],
      async () => (await one.getAll().prefix('election/boss').count()) === 2,
    )
    expect(observer.leader()).toBe('one')
    const elected = second.wait()
    await first.resign()
    await elected
    await waitUntil('the observer sees the new leader', [], async () => observer.leader() === 'other')
    await observer.cancel()
    await second.resign()

    const seen: number[] = []
    const watcher = await other.watch().key('counter').create()
    watcher.on('put', ({ value }) => seen.push(Number(value)))
    const increment = (client: Etcd3) =>
      client
        .stm({ retries: 100 })
        .transact(async (tx) => tx.put('counter').value(((await tx.get('counter').number()) ?? 0) + 1))
    await Promise.all([one, other, one, other, one, other].map(increment))
    await waitUntil('the watcher has all events', [], async () => seen.length >= 6)
    expect(seen).toEqual([1, 2, 3, 4, 5, 6])
    await watcher.cancel()
  })
})

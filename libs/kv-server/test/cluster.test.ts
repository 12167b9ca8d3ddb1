/** The numbers in names of tests are those of docs/rules/raft.md. */
import { openSocketTransport, type PeerMessage, type SocketTransport } from '@cluster/replica/internal'
import { dropAllUnsyncedWrites, type MemoryDisk } from '@cluster/testing/memory-disk'
import { describe, expect, it, vi } from 'vitest'
import { createAuthRecords } from '../src/auth/records.ts'
import { bootstrap } from '../src/bootstrap.ts'
import { readMember, readMembers } from '../src/membership.ts'
import type { RunningReplica } from '../src/replica/store-replica.ts'
import { submitCommand } from '../src/replica/submit.ts'
import { createStatsHandlers } from '../src/v2/stats.ts'
import { FakeExchange } from './fake-exchange.ts'
import { createCluster, ids } from './local-cluster.ts'
import { append, propose, set } from './local-replica.ts'

const isLeader = (replica: RunningReplica): boolean => replica.status.isLeader

const quorumRead = (replica: RunningReplica, path: string) =>
  new Promise((resolve) => submitCommand(replica, { kind: 'get', path, isRecursive: false, isSorted: false }, resolve))

describe('three members', () => {
  it('ignore the leader of another cluster that has the same ID and term', async () => {
    const onFatal = vi.fn()
    const { settle, start, until, network } = createCluster({ onFatal })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    await settle(propose(leader, set('before', 'x')))
    const { status, appliedTerm: term } = leader
    network.deliver({ type: 'heartbeat', from: 'ff', to: status.memberId, term, commit: 0, round: 1 })
    expect([(await settle(propose(leader, set('after', 'x')))).kind, onFatal.mock.calls]).toEqual(['applied', []])
  })

  it('agree on every write, whichever member it was given to', async () => {
    const { settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    expect(members.filter(isLeader).length).toBe(1)
    const writes = members.flatMap((member, of) =>
      Array.from({ length: 50 }, (_, at) => propose(member, set(`${of}-${at}`, 'x'))),
    )
    const settled = await settle(Promise.all(writes))
    expect(new Set(settled.map(({ kind }) => kind))).toEqual(new Set(['applied']))
    await until(() => members.every(({ store }) => store.childrenOf('/1')?.length === 150))
    expect(members.map(({ store }) => store.index)).toEqual([153, 153, 153])
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('trap 11: apply each write once while leaders are cut off, and tell no client of it', async () => {
    const { network, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const written: string[] = []
    const firstTerm = members[0]?.appliedTerm ?? 0
    for (let round = 0; round < 6; round += 1) {
      const leader = await until(() => members.find(isLeader))
      const { memberId } = leader.status
      const write = async (member: RunningReplica): Promise<void> => {
        const settled = await propose(member, append(`${round}`))
        written.push(settled.kind === 'applied' ? settled.outcome.kind : settled.failure)
      }
      const writeMany = (member: RunningReplica) => Promise.all(Array.from({ length: 10 }, () => write(member)))
      // Some of them are on their way, some in the old leader's log, when it is cut off.
      const ofLeader = writeMany(leader)
      const ofOthers = members.filter((member) => member !== leader).map(writeMany)
      let sent = 0
      network.passes = ({ from, to }) => {
        sent += 1
        return sent < 3 + round * 2 || (from !== memberId && to !== memberId)
      }
      await settle(Promise.all(ofOthers))
      network.passes = () => true
      await settle(ofLeader)
      await until(() => members.every(({ appliedIndex }) => appliedIndex === members[0]?.appliedIndex))
    }
    expect(written).toEqual(new Array(180).fill('changed'))
    for (const { store } of members) expect(store.childrenOf('/1/queue')?.length).toBe(180)
    expect(members[0]?.appliedTerm).toBeGreaterThan(firstTerm + 1)
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it.each(['follower', 'leader'])('never apply a write that timed out at a %s that was cut off', async (role) => {
    const { network, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const away = await until(() => members.find((member) => isLeader(member) === (role === 'leader')))
    const other = await until(() => members.find((member) => member !== away))
    const { memberId } = away.status
    network.passes = ({ from, to }) => from !== memberId && to !== memberId
    expect(await settle(propose(away, set('config', 'stale')))).toEqual({ kind: 'failed', failure: 'timeout' })
    await settle(propose(other, set('config', 'fresh')))
    network.passes = () => true
    expect((await settle(propose(away, set('after', 'x')))).kind).toBe('applied')
    expect(away.store.valueOf('/1/config')).toBe('fresh')
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('keep running when one of them, or a learner, refuses the others as removed', async () => {
    const failed: string[] = []
    const { network, settle, start } = createCluster({ onFatal: (id) => void failed.push(id) })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    for (const from of ['c3', 'learner'])
      for (const to of ['a1', 'b2']) network.deliver({ type: 'excluded', from, to, why: 'removed' })
    for (const member of members) expect((await settle(propose(member, append('x')))).kind).toBe('applied')
    expect(failed).toEqual([])
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('refuse to remove a healthy member while another one is down, unless that is forced', async () => {
    const { network, pass, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const [down = '', healthy = ''] = ids.filter((id) => id !== leader.status.memberId)
    network.passes = ({ from, to }) => from !== down && to !== down
    await pass(7000)
    const removal = { kind: 'remove', id: healthy } as const
    await expect(settle(leader.changeMembers(removal))).rejects.toMatchObject({ code: 'replica/quorum-at-risk' })
    expect((await settle(propose(leader, append('x')))).kind).toBe('applied')
    await settle(leader.changeMembers(removal, { isForced: true }))
    expect(leader.members).not.toContain(healthy)
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it.each(['leader', 'follower'])(
    'refuse to remove the %s when the third member has only just failed',
    async (role) => {
      const { network, settle, start, until } = createCluster()
      const members = await settle(Promise.all(ids.map((id) => start(id))))
      const leader = await until(() => members.find(isLeader))
      const [down = '', follower = ''] = ids.filter((id) => id !== leader.status.memberId)
      network.passes = ({ from, to }) => from !== down && to !== down
      const removal = { kind: 'remove', id: role === 'leader' ? leader.status.memberId : follower } as const
      await expect(settle(leader.changeMembers(removal))).rejects.toMatchObject({ code: 'replica/quorum-at-risk' })
      expect((await settle(propose(leader, append('x')))).kind).toBe('applied')
      await settle(Promise.all(members.map((member) => member.close(20))))
    },
  )

  it('add one member when two of them are asked at once for the same peer URL', async () => {
    const { settle, start } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const additions = members.slice(1).map((member, at) =>
      member.changeMembers({ kind: 'add', id: `d${at}`, peerUrls: ['http://new:2380'] }).then(
        () => 'added',
        (error) => error.code,
      ),
    )
    expect((await settle(Promise.all(additions))).sort()).toEqual(['added', 'replica/invalid-member'])
    expect(members.map((member) => member.members.length)).toEqual([4, 4, 4])
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('publish a new peer URL at a start, unless another member has it', async () => {
    const { settle, start } = createCluster()
    const members = await settle(Promise.all([start('a1'), start('b2'), start('c3')]))
    const [moved] = members
    const settings = { name: 'a', clientUrls: [], clusterToken: '', clusterVersion: '2.3.0', publishesPeerUrls: true }
    const publish = async (peerUrl: string) => {
      await settle(bootstrap(moved, { ...settings, peerUrls: [peerUrl] }))
      return readMember(moved.store, 'a1')?.peerUrls
    }
    expect(await publish('http://b2:2380')).toEqual(['http://a1:2380'])
    expect(await publish('http://new:2380')).toEqual(['http://new:2380'])
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('give a peer URL to one member when an update and an addition ask for it at once', async () => {
    const { pass, settle, start } = createCluster()
    const members = await settle(Promise.all([start('a1'), start('b2'), start('c3')]))
    const peerUrls = ['http://new:2380']
    const results = await settle(
      Promise.allSettled([
        members[0].changeMembers({ kind: 'add', id: 'd4', peerUrls }),
        members[1].changeMembers({ kind: 'update', id: 'b2', peerUrls }),
        members[2].changeMembers({ kind: 'update', id: 'c3', peerUrls }),
      ]),
    )
    const refusal = { reason: { reason: 'url-exists' } }
    expect(results.filter(({ status }) => status === 'rejected')).toMatchObject([refusal, refusal])
    await pass(500)
    for (const { store } of members)
      expect(readMembers(store).filter((member) => member.peerUrls[0] === peerUrls[0])).toHaveLength(1)
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('never apply a membership change that reaches the leader after its timeout', async () => {
    const { network, pass, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const follower = await until(() => members.find((member) => !isLeader(member)))
    const held: PeerMessage[] = []
    network.passes = (message) => message.type !== 'forward-proposal' || held.push(message) === 0
    const adding = follower.changeMembers({ kind: 'add', id: 'd4', peerUrls: ['http://d4:2380'] })
    await expect(settle(adding)).rejects.toMatchObject({ code: 'kv-server/not-committed' })
    await pass(3000)
    network.passes = () => true
    for (const message of held) network.deliver(message)
    await pass(500)
    expect(follower.members).toEqual(ids)
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('answer a quorum read with the latest write, and append nothing to the log for it', async () => {
    const { settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    await settle(propose(leader, set('key', 'latest')))
    const read = { outcome: { node: { value: 'latest' } }, index: leader.appliedIndex }
    const answers = await settle(Promise.all(members.map((member) => quorumRead(member, '/1/key'))))
    expect(answers).toMatchObject([read, read, read])
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('go on with what they had, when all of them lost their power', async () => {
    const { disks, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const [first] = members
    if (first === undefined) throw new Error('no member')
    for (let at = 0; at < 30; at += 1) await settle(propose(first, set(`${at}`, 'x')))
    for (const id of ids) {
      const disk = disks.get(id)
      if (disk !== undefined) disks.set(id, disk.crash(dropAllUnsyncedWrites))
    }
    const again = await settle(Promise.all(ids.map((id) => start(id))))
    await until(() => again.every(({ store }) => store.childrenOf('/1')?.length === 30))
    expect(await settle(propose(again[1] ?? first, set('after', 'x')))).toMatchObject({ kind: 'applied' })
    await settle(Promise.all(again.map((member) => member.close(20))))
  })

  it('§6.2 send a snapshot to one that was away for long', async () => {
    const { network, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const at = members.findIndex((member) => member !== leader)
    await settle(members[at]?.close(20) ?? Promise.resolve())
    // More than a member keeps in memory for those that are a little late.
    for (let round = 0; round < 12; round += 1) {
      await settle(Promise.all(Array.from({ length: 1000 }, (_, key) => propose(leader, set(`${key}`, `${round}`)))))
    }
    const types = new Set<string>()
    network.passes = ({ type }) => types.add(type) !== undefined
    const back = await settle(start(ids[at] ?? ''))
    expect([...types]).toContain('snapshot-part')
    expect(back.store.childrenOf('/1')?.length).toBe(1000)
    expect(back.store.valueOf('/1/999')).toBe('11')
    expect((await settle(propose(back, set('after', 'x')))).kind).toBe('applied')
    const others = members.filter((_, one) => one !== at)
    await settle(Promise.all([back, ...others].map((member) => member.close(20))))
  })

  it('§6.10 trap 9: send a snapshot to one that was cut off for long and serves: it goes on, and its watches end', async () => {
    const { network, settle, start, until } = createCluster({ recentMax: 10 })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const away = await until(() => members.find((member) => member !== leader))
    await settle(propose(away, set('first', 'x')))
    const all = { isRecursive: true, isStream: true, fromIndex: 0 }
    let wakes = 0
    const watching = away.store.watch('/1', all, () => {
      wakes += 1
    })
    const { memberId } = away.status
    network.passes = ({ from, to }) => from !== memberId && to !== memberId
    for (let at = 0; at < 100; at += 1) await settle(propose(leader, set(`${at}`, 'x')))
    const waiting = propose(away, set('by who was away', 'x'))
    const types = new Set<string>()
    network.passes = ({ type }) => types.add(type) !== undefined
    await until(() => away.store.childrenOf('/1')?.length === 102)
    expect([...types]).toContain('snapshot-part')
    expect(watching).toMatchObject({ kind: 'watching', watcher: { isOverrun: true } })
    expect(wakes).toBe(1)
    expect((await settle(propose(away, set('after', 'x')))).kind).toBe('applied')
    // It was not lost; but nobody could tell it from one that was.
    expect(['applied', 'failed']).toContain((await settle(waiting)).kind)
    await until(() => members.every(({ store }) => store.childrenOf('/1')?.length === 103))
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('take the writes of a member at once that got a snapshot of a later term, also when nobody else writes', async () => {
    const { network, settle, start, until } = createCluster({ recentMax: 10 })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const first = await until(() => members.find(isLeader))
    const away = await until(() => members.find((member) => member !== first))
    const { memberId } = away.status
    network.passes = ({ from, to }) => from !== memberId && to !== memberId
    await settle(first.close(20))
    const again = await settle(start(first.status.memberId))
    const others = members.map((member) => (member === first ? again : member)).filter((member) => member !== away)
    const second = await until(() => others.find(isLeader))
    for (let at = 0; at < 100; at += 1) await settle(propose(second, set(`${at}`, 'x')))
    network.passes = () => true
    await until(() => away.store.childrenOf('/1')?.length === 100)
    expect((await settle(propose(away, set('after', 'x')))).kind).toBe('applied')
    await settle(Promise.all([away, ...others].map((member) => member.close(20))))
  })

  it('bring a member back that was cut off until no more writes could wait there', async () => {
    const { network, settle, start, until } = createCluster({ recentMax: 10 })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const away = await until(() => members.find((member) => member !== leader))
    const { memberId } = away.status
    network.passes = ({ from, to }) => from !== memberId && to !== memberId
    let isFull = false
    while (!isFull) {
      void propose(away, set('mine', 'x'.repeat(600))).then((settled) => {
        isFull ||= settled.kind === 'failed' && settled.failure === 'too-many'
      })
      await undefined
    }
    for (let at = 0; at < 100; at += 1) await settle(propose(leader, set(`${at}`, 'x')))
    network.passes = () => true
    await until(() => away.store.valueOf('/1/99') === 'x')
    expect((await settle(propose(away, set('after', 'x')))).kind).toBe('applied')
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('need one snapshot only, although writes go on while the member is slow to take the entries behind it', async () => {
    const { network, pass, settle, start, until } = createCluster({ recentMax: 10 })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const away = await until(() => members.find((member) => member !== leader))
    const { memberId } = away.status
    const write = () => settle(Promise.all(Array.from({ length: 30 }, () => propose(leader, append('x')))))
    network.passes = ({ from, to }) => from !== memberId && to !== memberId
    await write()
    await write()
    const snapshots = new Set<number>()
    let isSlow = true
    network.passes = (message) => {
      if (message.type === 'snapshot-part') snapshots.add(message.index)
      return !(isSlow && snapshots.size > 0 && message.type === 'append-entries' && message.to === memberId)
    }
    for (let second = 0; second < 6; second += 1) {
      await pass(1000)
      await write()
    }
    isSlow = false
    await until(() => away.appliedIndex === leader.appliedIndex)
    expect(snapshots.size).toBe(1)
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('restart a snapshot transfer within seconds when a late request has moved the leader past a lost part', async () => {
    const { network, settle, start, until } = createCluster({ recentMax: 10, storeOptions: { partBytesMax: 512 } })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const away = await until(() => members.find((member) => member !== leader))
    await settle(away.close(20))
    await settle(Promise.all(Array.from({ length: 50 }, (_, key) => propose(leader, set(`${key}`, 'x')))))
    const parts: number[] = []
    network.passes = (message) => {
      if (message.type !== 'snapshot-part' || parts.push(message.number) !== 2) return true
      const { from: to, to: from } = message
      network.deliver({ type: 'snapshot-request', from, to, member: from, number: 2, atLeast: 0 })
      return false
    }
    const startMs = leader.nowMs()
    const back = await settle(start(away.status.memberId))
    expect(parts.slice(0, 4)).toEqual([0, 1, 2, 0])
    // Virtual time. The follower would give up by itself only after 20 s.
    expect(leader.nowMs() - startMs).toBeLessThan(10_000)
    await settle(Promise.all([back, ...members].map((member) => member.close(20))))
  })

  it('close their log although the unfinished file of a snapshot from the leader cannot be removed', async () => {
    const { disks, network, settle, start, until } = createCluster({ recentMax: 10 })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const away = await until(() => members.find((member) => member !== leader))
    const { memberId } = away.status
    network.passes = ({ from, to }) => from !== memberId && to !== memberId
    for (let key = 0; key < 50; key += 1) await settle(propose(leader, set(`${key}`, 'x')))
    let isUnfinished = false
    network.passes = (message) => {
      isUnfinished ||= message.type === 'snapshot-request' && message.number === 1
      return !isUnfinished
    }
    const disk = await until(() => isUnfinished && disks.get(memberId))
    const unlink = vi.spyOn(disk, 'unlink').mockImplementationOnce(() => {
      throw Object.assign(new Error('i/o error'), { code: 'EIO' })
    })
    await settle(away.close(20))
    expect(unlink.mock.calls[0]).toEqual([expect.stringContaining('/snapshots/')])
    network.passes = () => true
    // An open log would still lock the directory.
    const back = await settle(start(memberId))
    expect(back.store.childrenOf('/1')).toHaveLength(50)
    await settle(Promise.all([back, ...members].map((member) => member.close(20))))
  })

  it('need no second start when the news of a snapshot is lost', async () => {
    const { network, settle, start, until } = createCluster({ recentMax: 10 })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const at = members.findIndex((member) => member !== leader)
    await settle(members[at]?.close(20) ?? Promise.resolve())
    await settle(Promise.all(Array.from({ length: 50 }, (_, key) => propose(leader, set(`${key}`, 'x')))))
    let sent = 0
    network.passes = ({ type }) => type !== 'install-snapshot' || ++sent > 1
    const back = await settle(start(ids[at] ?? ''))
    expect([sent > 1, back.store.childrenOf('/1')?.length]).toEqual([true, 50])
    const others = members.filter((_, one) => one !== at)
    await settle(Promise.all([back, ...others].map((member) => member.close(20))))
  })

  it('§11.2 §11.3 have one clock, whatever their own ones show', async () => {
    const hourMs = 3_600_000
    const { pass, settle, start, until } = createCluster({ aheadMs: (id) => ids.indexOf(id) * hourMs })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const timeMs = (): readonly number[] => members.map((member) => member.nowMs())
    expect(Math.max(...timeMs()) - Math.min(...timeMs())).toBeLessThan(1000)
    for (const [at, member] of members.entries()) {
      await settle(propose(member, set(`${at}`, 'x', member.nowMs() + 10_000)))
    }
    const keys = (): number[] => members.map(({ store }) => store.childrenOf('/1')?.length ?? 0)
    await until(() => keys().every((count) => count === 3))
    await pass(8000)
    expect(keys()).toEqual([3, 3, 3])
    await pass(4000)
    expect(keys()).toEqual([0, 0, 0])
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('keep their clock when a member that starts with a wrong one leads at once', async () => {
    let aheadMs = 0
    const { network, pass, settle, start, until } = createCluster({ aheadMs: (id) => (id === 'a1' ? aheadMs : 0) })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const [first, witness] = members
    if (first === undefined || witness === undefined) throw new Error('no member')
    await settle(propose(witness, set('key', 'x', witness.nowMs() + 600_000)))
    await settle(first.close(20))
    aheadMs = 3_600_000
    // It gets all entries, but nobody tells it the time before it leads.
    network.passes = ({ type }) => type !== 'clock'
    const starting = start('a1')
    await pass(3000)
    const ofLeaders = ['request-pre-vote', 'heartbeat', 'append-entries']
    network.passes = ({ type, from, to }) => {
      if (from === 'c3' || to === 'c3') return false
      return from !== 'b2' || !(ofLeaders.includes(type) || (type === 'clock' && isLeader(witness)))
    }
    const again = await settle(starting)
    expect(again.status.isLeader).toBe(true)
    expect(Math.abs(again.nowMs() - witness.nowMs())).toBeLessThan(1000)
    expect((await settle(propose(again, set('after', 'x')))).kind).toBe('applied')
    await until(() => witness.store.childrenOf('/1')?.length === 2)
    await settle(Promise.all([again, ...members.slice(1)].map((member) => member.close(20))))
  })

  it.each([-3_600_000, 3_600_000])(
    'let no member serve by a time that came late, with a clock %i ms off',
    async (offMs) => {
      let aheadMs = 0
      const { network, pass, settle, start, until } = createCluster({ aheadMs: () => aheadMs })
      const members = await settle(Promise.all(ids.map((id) => start(id))))
      const leader = await until(() => members.find(isLeader))
      const away = await until(() => members.find((member) => member !== leader))
      await settle(away.close(20))
      aheadMs = offMs
      const held: PeerMessage[] = []
      network.passes = (message) => message.type !== 'clock' || held.push(message) === 0
      const starting = start(away.status.memberId).then((member) => ({
        member,
        offMs: member.nowMs() - leader.nowMs(),
      }))
      const first = await until(() => held.find(({ to }) => to === away.status.memberId))
      await pass(3000)
      network.deliver(first)
      await pass(100)
      network.passes = () => true
      const again = await settle(starting)
      expect(Math.abs(again.offMs)).toBeLessThan(300)
      await settle(Promise.all([again.member, ...members].map((member) => member.close(20))))
    },
  )

  it('keep their clock when a leader that starts with a wrong one is told the time late', async () => {
    let aheadMs = 0
    const { network, pass, settle, start, until } = createCluster({ aheadMs: (id) => (id === 'a1' ? aheadMs : 0) })
    const [first, witness, third] = await settle(Promise.all([start('a1'), start('b2'), start('c3')]))
    await settle(first.close(20))
    aheadMs = 3_600_000
    network.passes = ({ type }) => type !== 'clock'
    const starting = start('a1')
    await pass(3000)
    let leads = false
    network.passes = ({ type, from, to }) => {
      leads ||= from === 'a1' && type === 'heartbeat'
      const isOfRival = from === 'b2' && ['request-pre-vote', 'heartbeat', 'append-entries'].includes(type)
      return type !== 'clock' && from !== 'c3' && to !== 'c3' && !isOfRival
    }
    await until(() => leads)
    await pass(2000)
    network.passes = () => true
    const again = await settle(starting)
    expect(Math.abs(again.nowMs() - witness.nowMs())).toBeLessThan(300)
    expect(again.status.isLeader).toBe(true)
    await settle(Promise.all([again, witness, third].map((member) => member.close(20))))
  })

  it('write no wrong clock into a snapshot while they start', async () => {
    let aheadMs = 0
    const { network, pass, settle, start } = createCluster({ aheadMs: () => aheadMs, limits: { entryCount: 10 } })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const [away, other] = members.filter((member) => !isLeader(member))
    if (away === undefined || other === undefined) throw new Error('no followers')
    await settle(away.close(20))
    for (let at = 0; at < 20; at += 1) await settle(propose(other, set(`${at}`, 'x')))
    aheadMs = 3_600_000
    network.passes = ({ type }) => type !== 'clock'
    const starting = start(away.status.memberId)
    await pass(1000)
    network.passes = () => true
    await settle((await settle(starting)).close(20))
    const again = await settle(start(away.status.memberId))
    expect(Math.abs(again.nowMs() - other.nowMs())).toBeLessThan(300)
    await settle(Promise.all([again, ...members].map((member) => member.close(20))))
  })

  it('§5.6 take in a new member, give it a vote when it has everything, and let another one go', async () => {
    const { pass, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const [first] = members
    if (first === undefined) throw new Error('no member')
    for (let at = 0; at < 30; at += 1) await settle(propose(first, set(`${at}`, 'x')))
    // It need not run yet: nobody waits for it.
    await settle(first.changeMembers({ kind: 'add', id: 'd4', peerUrls: ['http://d4:2380'] }))
    expect((await settle(propose(first, set('meanwhile', 'x')))).kind).toBe('applied')
    const joined = await settle(start('d4'))
    expect(joined.store.childrenOf('/1')?.length).toBe(31)
    expect(joined.members).toEqual(['a1', 'b2', 'c3', 'd4'])
    const leader = await until(() => members.find(isLeader))
    const gone = ids[members.indexOf(leader)] ?? ''
    // The leader removes itself, and the others go on without it.
    await settle(joined.changeMembers({ kind: 'remove', id: gone }))
    expect((await settle(propose(joined, set('after', 'x')))).kind).toBe('applied')
    expect(joined.members).toEqual([...ids, 'd4'].filter((id) => id !== gone))
    expect(joined.store.childrenOf('/0/removed_members')).toEqual([gone])
    expect((await settle(propose(leader, set('too late', 'x')))).kind).toBe('failed')
    // Two of three will be left, so the new one's vote is needed. It got it a moment after it had caught up.
    await pass(3000)
    const [second, third] = members.filter((member) => member !== leader)
    await settle(second?.close(20) ?? Promise.resolve())
    expect((await settle(propose(joined, set('with its vote', 'x')))).kind).toBe('applied')
    await settle(Promise.all([leader, third, joined].map((member) => member?.close(20))))
  })

  it('go on when a leader that has just started needs the vote of one that needs a snapshot', async () => {
    const { settle, start } = createCluster({ recentMax: 10 })
    const [a, b, c] = await settle(Promise.all([start('a1'), start('b2'), start('c3')]))
    await settle(c.close(20))
    // So many that the log knows them as committed.
    await settle(Promise.all(Array.from({ length: 1100 }, (_, key) => propose(a, set(`${key}`, 'x')))))
    await settle(Promise.all([a.close(20), b.close(20)]))
    const again = await settle(Promise.all([start('a1'), start('c3')]))
    expect(again[1].store.childrenOf('/1')?.length).toBe(1100)
    await settle(Promise.all(again.map((member) => member.close(20))))
  })

  it('remove a leader that has just died, and make changes that are asked for at once, each of them once', async () => {
    const { network, pass, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const [dead, left] = [leader.status.memberId, members.filter((member) => member !== leader)]
    const before = leader.store.index
    network.passes = ({ from, to }) => from !== dead && to !== dead
    const changes = left.flatMap((member) => [
      member.changeMembers({ kind: 'remove', id: dead }),
      member.changeMembers({ kind: 'add', id: 'd4', peerUrls: ['http://d4:2380'] }),
    ])
    await settle(Promise.all(changes))
    await pass(1000)
    for (const { members: now, store } of left) {
      expect(now).toEqual([...ids, 'd4'].filter((id) => id !== dead))
      expect([store.index - before, store.stats.createFail]).toEqual([3, 0])
    }
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('take in a new member that loses its power between its first snapshot and its first entry', async () => {
    const { disks, network, settle, start, until } = createCluster()
    const members = await settle(Promise.all([start('a1'), start('b2'), start('c3')]))
    await settle(Promise.all(members.map((member) => member.snapshot())))
    await settle(members[0].changeMembers({ kind: 'add', id: 'd4', peerUrls: ['http://d4:2380'] }))
    let crashed: MemoryDisk | undefined
    network.passes = ({ type, from }) => {
      if (type === 'append-accepted' && from === 'd4') crashed ??= disks.get('d4')?.crash(dropAllUnsyncedWrites)
      return crashed === undefined || from !== 'd4'
    }
    void start('d4')
    disks.set('d4', await until(() => crashed))
    const starting = start('d4')
    network.passes = () => true
    const joined = await settle(starting)
    expect(joined.members).toContain('d4')
    await settle(Promise.all([joined, ...members].map((member) => member.close(20))))
  })

  it('§10.2 trap 3, trap 4, §10.3: have the same rights after a snapshot of the leader, and after a restart', async () => {
    const { network, settle, start, until } = createCluster({ recentMax: 10 })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const away = await until(() => members.find((member) => member !== leader))
    const grant = (role: string) => {
      const value = JSON.stringify({ user: 'ann', password: 'x', roles: [role] })
      return settle(
        propose(leader, {
          kind: 'set',
          path: '/2/users/ann',
          value,
          isDirectory: false,
          deadlineMs: undefined,
          isRefresh: false,
        }),
      )
    }
    const records = createAuthRecords(away.store)
    await grant('root')
    await until(() => records.userOf('ann'))
    const { memberId } = away.status
    network.passes = ({ from, to }) => from !== memberId && to !== memberId
    for (let at = 1; at <= 50; at += 1) await grant(`role-${at}`)
    network.passes = () => true
    await until(() => away.store.index === leader.store.index)
    expect(records.userOf('ann')?.roles).toEqual(['role-50'])
    await grant('guest')
    await settle(away.close(20))
    const again = await settle(start(memberId))
    expect([again.store.index, createAuthRecords(again.store).userOf('ann')?.roles]).toEqual([
      leader.store.index,
      ['guest'],
    ])
    await settle(Promise.all([again, ...members].map((member) => member.close(20))))
  })

  it('§5.10 lose two for good: the third goes on alone when it is told to, and stays alone', async () => {
    const { disks, settle, start } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    for (const member of members) await settle(propose(member, append('x')))
    await settle(Promise.all(members.map((member) => member.close(20))))
    const left = await settle(start('b2', true))
    expect(left.members).toEqual(['b2'])
    await settle(propose(left, append('x')))
    const disk = disks.get('b2')
    if (disk !== undefined) disks.set('b2', disk.crash(dropAllUnsyncedWrites))
    const again = await settle(start('b2'))
    expect((await settle(propose(again, append('x')))).kind).toBe('applied')
    expect([again.members, again.store.childrenOf('/1/queue')?.length]).toEqual([['b2'], 5])
    await settle(Promise.all([left, again].map((member) => member.close(20))))
  })

  it('§5.10 a forced member applies the uncommitted tail of its log, and drops a member that the tail adds', async () => {
    const { disks, network, pass, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const { memberId } = leader.status
    await settle(propose(leader, append('x')))
    network.passes = () => false
    void propose(leader, append('x'))
    leader
      .changeMembers({ kind: 'add', id: 'd4', peerUrls: ['http://d4:2380'], votesAtOnce: true }, { isForced: true })
      .catch(String)
    await pass(100)
    for (const isForced of [true, false]) {
      const disk = disks.get(memberId)
      if (disk !== undefined) disks.set(memberId, disk.crash(dropAllUnsyncedWrites))
      const alone = await settle(start(memberId, isForced))
      members.push(alone)
      expect([alone.members, alone.store.childrenOf('/0/members')]).toEqual([[memberId], [memberId]])
      expect(alone.store.childrenOf('/0/removed_members')).toContain('d4')
      expect(alone.store.childrenOf('/1/queue')).toHaveLength(2)
    }
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('§5.10 a member whose log has its own removal can be forced, and keeps running after a restart', async () => {
    const failed: string[] = []
    const { pass, settle, start, until } = createCluster({ onFatal: (id) => failed.push(id) })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const { memberId } = leader.status
    await settle(leader.changeMembers({ kind: 'remove', id: memberId }))
    await until(() => failed.pop())
    await settle(Promise.all(members.map((member) => member.close(20))))
    for (const isForced of [true, false]) {
      const alone = await settle(start(memberId, isForced))
      await pass(1500)
      expect(await settle(propose(alone, append('x')))).toMatchObject({ kind: 'applied' })
      expect(alone.store.childrenOf('/0/removed_members')).toEqual(ids.filter((id) => id !== memberId))
      await settle(alone.close(20))
    }
    expect(failed).toEqual([])
  })

  it('§11.4 trap 36: a leader that is cut off answers no quorum read with old data, and ends no renewed key', async () => {
    const { network, pass, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const old = await until(() => members.find(isLeader))
    const other = await until(() => members.find((member) => member !== old))
    await settle(propose(old, set('lock', 'old', old.nowMs() + 500)))
    const { memberId } = old.status
    network.passes = ({ from, to }) => from !== memberId && to !== memberId
    await settle(propose(other, set('lock', 'renewed', other.nowMs() + 60_000)))
    const read = quorumRead(old, '/1/lock')
    await pass(500)
    network.passes = () => true
    expect(await settle(read)).toMatchObject({ outcome: { node: { value: 'renewed' } } })
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('§4.5 a member that was alone and is cut off answers no quorum read with old data', async () => {
    const { network, pass, settle, start } = createCluster()
    const founders = await settle(Promise.all(ids.map((id) => start(id))))
    await settle(Promise.all(founders.map((member) => member.close(20))))
    const first = await settle(start('a1', true))
    await settle(propose(first, set('key', 'old')))
    await settle(quorumRead(first, '/1/key'))

    const join = async (id: string): Promise<RunningReplica> => {
      await settle(first.changeMembers({ kind: 'add', id, peerUrls: [`http://${id}:2380`] }))
      const joined = await settle(start(id))
      await pass(3000)
      return joined
    }
    const [second, third] = [await join('d4'), await join('e5')]
    network.passes = ({ from, to }) => from !== 'a1' && to !== 'a1'
    await settle(propose(second, set('key', 'new')))
    const read = quorumRead(first, '/1/key')
    await pass(500)
    network.passes = () => true
    expect(await settle(read)).toMatchObject({ outcome: { node: { value: 'new' } } })
    await settle(Promise.all([first, second, third].map((member) => member.close(20))))
  })

  it('§11.8 keep their leader when all of them stood still for a minute', async () => {
    const { pass, settle, standStill, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const term = leader.appliedTerm
    standStill(60_000)
    await pass(500)
    expect(await settle(propose(leader, set('after', 'x')))).toMatchObject({ kind: 'applied', term })
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('trap 23: do not list a member again that was removed while it started', async () => {
    const { settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const gone = await until(() => members.find((member) => member !== leader))
    await settle(gone.changeMembers({ kind: 'remove', id: gone.status.memberId }))
    await settle(
      bootstrap(gone, { name: 'gone', peerUrls: [], clientUrls: [], clusterToken: '', clusterVersion: '2.3.0' }),
    )
    expect(leader.store.childrenOf('/0/members')).toEqual(leader.members)
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('show at /v2/stats/leader how each follower answers', async () => {
    const { network, pass, settle, start, until } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const leader = await until(() => members.find(isLeader))
    const [near = '', cut = ''] = ids.filter((id) => id !== leader.status.memberId)
    network.passes = ({ to }) => to !== cut
    // The statistics are up to two seconds old.
    await pass(4000)
    const exchange = new FakeExchange({ target: '/v2/stats/leader' })
    createStatsHandlers({ replica: leader, name: '', utcOffsetMinutes: () => 0 }).leader(exchange)
    const { followers } = JSON.parse(exchange.answer?.body ?? '')
    expect(Object.keys(followers)).toEqual([near, cut])
    expect(Object.keys(followers[near].latency)).toEqual([
      'current',
      'average',
      'standardDeviation',
      'minimum',
      'maximum',
    ])
    expect(followers[near].counts.fail).toBe(0)
    expect(followers[near].counts.success).toBeGreaterThan(followers[cut].counts.success + 15)
    expect(followers[cut].counts.fail).toBeGreaterThan(5)
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('need no timer for a write', async () => {
    const { settle, start } = createCluster()
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    for (let at = 0; at < 100; at += 1) {
      // Time stands still.
      for (const member of members) expect((await propose(member, set(`${at}`, 'x'))).kind).toBe('applied')
    }
    await settle(Promise.all(members.map((member) => member.close(20))))
  })

  it('§1.6 talk over sockets, and only to their own cluster', async () => {
    const open = () =>
      openSocketTransport({
        listen: [{ address: { kind: 'tcp', host: '127.0.0.1', port: 0 } }],
        say: () => undefined,
      })
    const peers = new Map(await Promise.all(ids.map(async (id) => [id, await open()] as const)))
    const of = (id: string): SocketTransport => {
      const found = peers.get(id)
      if (found === undefined) throw new Error(`no member ${id}`)
      return found
    }
    const urlOf = (id: string): string => of(id).listeners[0]?.url ?? ''
    const { settle, start, until } = createCluster({
      join: of,
      peerUrlOf: urlOf,
      turn: () => new Promise((resolve) => setTimeout(resolve, 1)),
    })
    const members = await settle(Promise.all(ids.map((id) => start(id))))
    const writes = members.flatMap((member) =>
      Array.from({ length: 20 }, () => propose(member, append('x'.repeat(3000)))),
    )
    expect(new Set((await settle(Promise.all(writes))).map(({ kind }) => kind))).toEqual(new Set(['applied']))
    await until(() => members.every(({ store }) => store.childrenOf('/1/queue')?.length === 60))
    const listed = await fetch(`${urlOf('b2')}/members`)
    expect(await listed.json()).toMatchObject(ids.map((id) => ({ id: Number(`0x${id}`), peerURLs: [urlOf(id)] })))

    const stranger = await open()
    const news = {
      self: 'd4',
      clusterId: 'c2',
      configuration: { voters: [], outgoing: [], learners: [], learnersNext: [], autoLeave: false },
      members: [{ id: 'a1', peerUrls: [urlOf('a1')] }],
      removed: [],
      rendered: '[]',
    }
    stranger.know(news, () => ({ term: 1, commit: 2, applied: 2, lastIndex: 2, voters: [] }))
    stranger.send({ type: 'timeout-now', from: 'd4', to: 'a1', term: 99 })
    await until(() => JSON.stringify(stranger.problems?.()).includes('this member belongs to cluster c1'))
    await settle(Promise.all(members.map((member) => member.close(20))))
    await Promise.all([...peers.values(), stranger].map((one) => one.close()))
  })
})

/** Rules of docs/rules/raft.md §5 and §6, by their numbers. */
import { type ConfigurationChange, firstSnapshot, type MemberChange, Raft } from '@cluster/raft'
import { describe, expect, it } from 'vitest'
import { Cluster } from './cluster.ts'
import { answersOf, command, founder, type Machine } from './machine.ts'

const change = (...words: readonly string[]): readonly MemberChange[] =>
  words.map((word) => {
    const member = word.slice(1)
    if (word.startsWith('+')) return { kind: 'add-voter', member }
    return { kind: word.startsWith('~') ? 'add-learner' : 'remove', member }
  })

const offer = ({ raft }: Machine, changes: string, transition?: ConfigurationChange['transition']): string => {
  const proposal = raft.proposeChange({ changes: changes === '' ? [] : change(...changes.split(' ')), transition })
  return proposal.kind === 'refused' ? proposal.reason : proposal.kind
}

const votersAt = ({ raft }: Machine): string => {
  const { voters, outgoing } = raft.status.configuration
  return outgoing.length === 0 ? voters.join('') : `${voters.join('')}/${outgoing.join('')}`
}

const subsets = (ids: readonly string[]): readonly (readonly string[])[] =>
  Array.from({ length: 2 ** ids.length }, (_, bits) => ids.filter((_, at) => (bits >> at) & 1))

/** A few heartbeats, and all that follows from them. */
function beat(cluster: Cluster, id: string): void {
  for (let tick = 0; tick < 4; tick += 1) {
    cluster.tick(id)
    cluster.settle()
  }
}

describe('§5.1 one change at a time', () => {
  it('another one is refused until the first is in force, and leaves an empty entry', () => {
    const cluster = new Cluster('abc')
    const a = cluster.elect('a')
    expect([offer(a, '-c'), offer(a, '-b')]).toEqual(['appended', 'change-pending'])
    cluster.settle()
    expect(a.entries.at(-1)?.kind).toBe('empty')
    expect(votersAt(a)).toBe('ab')
    expect(offer(a, '-b')).toBe('appended')
  })

  it('one that makes no configuration is refused', () => {
    const cluster = new Cluster('a')
    expect(offer(cluster.elect('a'), '-a')).toBe('no-voter-left')
  })
})

it('§5.2 trap 32: a new leader takes no change before it has committed an entry of its own', () => {
  const cluster = new Cluster('abcd')
  cluster.isLost = ({ type }) => type === 'append-accepted'
  const a = cluster.elect('a')
  expect(offer(a, '-d')).toBe('change-pending')
  cluster.heal()
  beat(cluster, 'a')
  expect(offer(a, '-d')).toBe('appended')
})

describe('§5.3 joint configurations', () => {
  it('several changes go through one, which is left by itself', () => {
    const cluster = new Cluster('abc')
    const a = cluster.elect('a')
    for (const id of 'de') cluster.join(id)
    offer(a, '+d +e -b -c')
    beat(cluster, 'a')
    expect(votersAt(cluster.machine('d'))).toBe('ade')
  })

  it('both majorities are needed until it is left', () => {
    const cluster = new Cluster('abc')
    const a = cluster.elect('a')
    for (const id of 'de') cluster.join(id)
    offer(a, '+d +e -b -c', 'explicit')
    beat(cluster, 'a')
    expect(votersAt(a)).toBe('ade/abc')
    cluster.isolate('b', 'c')
    a.raft.propose(command(1))
    beat(cluster, 'a')
    expect(a.commands).toEqual([])
    cluster.heal()
    beat(cluster, 'a')
    expect(a.commands).toEqual([1])
    expect(offer(a, '+f')).toBe('still-joint')
    beat(cluster, 'a')
    offer(a, '')
    beat(cluster, 'a')
    expect(votersAt(a)).toBe('ade')
  })

  it.each(subsets([...'bcde']).map((answering) => [answering]))(
    'a read, a write and the leadership need both majorities, when the leader a reaches %j',
    (answering) => {
      const cluster = new Cluster('abc')
      const a = cluster.elect('a')
      for (const id of 'de') cluster.join(id)
      offer(a, '+d +e -b -c', 'explicit')
      beat(cluster, 'a')
      const reads: string[] = []
      a.onRead = ({ kind }) => reads.push(kind)
      cluster.isolate('a', ...answering)
      a.raft.readIndex()
      a.raft.propose(command(1))
      for (let beats = 0; beats < 6; beats += 1) beat(cluster, 'a')
      const hasBoth = ['bc', 'de'].every((half) => answering.some((id) => half.includes(id)))
      expect([reads, a.commands, a.raft.role.kind]).toEqual(
        hasBoth ? [['confirmed'], [1], 'leader'] : [['failed'], [], 'follower'],
      )
    },
  )

  it.each(subsets([...'bcde']).map((answering) => [answering]))(
    'an election needs both majorities, when the candidate a reaches %j',
    (answering) => {
      const configuration = { ...firstSnapshot([...'ade']).configuration, outgoing: [...'abc'] }
      const cluster = new Cluster('abcde', { snapshot: { ...firstSnapshot([]), configuration } })
      cluster.isolate('a', ...answering)
      const hasBoth = ['bc', 'de'].every((half) => answering.some((id) => half.includes(id)))
      expect(cluster.elect('a').raft.role.kind === 'leader').toBe(hasBoth)
    },
  )

  it('the next leader leaves it, if the one that entered it is gone', () => {
    const cluster = new Cluster('abc')
    const a = cluster.elect('a')
    cluster.join('d')
    offer(a, '+d -c')
    cluster.isLost = ({ type, from }) => type === 'append-entries' && from === 'a' && votersAt(a) !== 'abc'
    cluster.settle()
    a.crash()
    cluster.heal()
    cluster.machine('b').raft.forgetLeader()
    cluster.machine('c').raft.forgetLeader()
    cluster.elect('b')
    beat(cluster, 'b')
    expect(votersAt(cluster.machine('b'))).toBe('abd')
  })
})

describe('§5.5 learners', () => {
  it('do not count, until they are voters', () => {
    const cluster = new Cluster('ab')
    const a = cluster.elect('a')
    const c = cluster.join('c')
    offer(a, '~c')
    beat(cluster, 'a')
    cluster.isolate('b')
    a.raft.propose(command(1))
    cluster.settle()
    expect(a.commands).toEqual([])
    cluster.heal()
    beat(cluster, 'a')
    offer(a, '+c')
    beat(cluster, 'a')
    cluster.isolate('b')
    a.raft.propose(command(2))
    cluster.settle()
    expect([a.commands, c.commands]).toEqual([
      [1, 2],
      [1, 2],
    ])
  })

  it('trap 23: stay learners over a restart, and promoted ones stay voters', () => {
    const cluster = new Cluster('ab')
    const a = cluster.elect('a')
    for (const id of 'cd') cluster.join(id)
    offer(a, '~c')
    beat(cluster, 'a')
    offer(a, '~d')
    beat(cluster, 'a')
    offer(a, '+d')
    beat(cluster, 'a')
    for (const machine of cluster.machines.values()) {
      machine.compact()
      machine.crash()
      machine.start()
      expect(machine.raft.status.configuration).toMatchObject({ voters: ['a', 'b', 'd'], learners: ['c'] })
    }
  })
})

it('§5.8 trap 24: the leader of two removes itself, and the other one goes on alone', () => {
  const cluster = new Cluster('ab')
  offer(cluster.elect('a'), '-a')
  beat(cluster, 'b')
  const b = cluster.machine('b')
  for (let tick = 0; tick < 40; tick += 1) {
    for (const id of 'ab') cluster.tick(id)
    cluster.settle()
  }
  b.raft.propose(command(3))
  cluster.settle()
  expect([votersAt(b), b.commands]).toEqual(['b', [3]])
})

it('§5.9 a joining member learns the founding members, although no entry names them', () => {
  const cluster = new Cluster('abc')
  const a = cluster.elect('a')
  const d = cluster.join('d')
  offer(a, '+d')
  beat(cluster, 'a')
  expect(votersAt(d)).toBe('abcd')
})

it('a candidate that missed a membership change learns of it from the one that refuses it', () => {
  const cluster = new Cluster('bc', { preVote: false, checkQuorum: false, appendBytesMax: 0 })
  const [b, c] = [cluster.machine('b'), cluster.elect('c')]
  cluster.join('e')
  offer(c, '+e ~c')
  // b gets entry 4, with which c becomes a learner, but neither the news that it is committed nor entry 5.
  cluster.isLost = (message) => {
    if (votersAt(c) === 'be/bc' && c.raft.status.lastIndex === 4) c.raft.propose(command(1))
    const isAppend = message.type === 'append-entries' && message.to === 'b'
    return isAppend && (message.commit >= 4 || message.entries.some(({ index }) => index > 4))
  }
  cluster.settle()
  expect([c, b].map((machine) => `${votersAt(machine)} ${machine.raft.status.lastIndex}`)).toEqual(['be 5', 'be/bc 4'])
  cluster.heal()
  cluster.elect('b')
  expect(votersAt(b)).toBe('be')
  expect(cluster.elect('e').raft.status.role.kind).toBe('leader')
})

describe('§6 snapshots', () => {
  /** A cluster in which b was down while the others committed and compacted. */
  function withSleeper(): { readonly cluster: Cluster; readonly a: Machine; readonly b: Machine } {
    const cluster = new Cluster('abc')
    const [a, b] = [cluster.elect('a'), cluster.machine('b')]
    b.crash()
    for (let value = 1; value <= 5; value += 1) a.raft.propose(command(value))
    cluster.settle()
    a.compact()
    return { cluster, a, b }
  }

  it('§6.5 a follower that needs compacted entries gets a snapshot, then entries', () => {
    const { cluster, a, b } = withSleeper()
    b.start()
    beat(cluster, 'a')
    a.raft.propose(command(6))
    cluster.settle()
    expect(b.commands).toEqual([1, 2, 3, 4, 5, 6])
    expect(b.snapshot?.index).toBe(7)
  })

  it('§6.5 nothing else is sent meanwhile; one that got lost is sent again when the transport is done with it', () => {
    const { cluster, a, b } = withSleeper()
    b.start()
    const kinds: string[] = []
    cluster.isLost = ({ to, type }) => {
      if (to === 'b' && type !== 'heartbeat') kinds.push(type)
      return type === 'install-snapshot'
    }
    beat(cluster, 'a')
    a.raft.propose(command(6))
    beat(cluster, 'a')
    expect(kinds.filter((kind) => kind === 'install-snapshot')).toHaveLength(1)
    expect(kinds.at(-1)).toBe('install-snapshot')
    cluster.heal()
    a.raft.snapshotEnded('b')
    beat(cluster, 'a')
    expect(b.commands).toEqual([1, 2, 3, 4, 5, 6])
  })

  it('§6.6 an old one is answered with the commit, one that fits the log only commits', () => {
    const machine = founder('a')
    const entries = [2, 3, 4].map((index) => ({ index, term: 2, kind: 'command', data: command(index) }) as const)
    const fromLeader = { from: 'b', to: 'a', term: 2 }
    const append = { type: 'append-entries', previousIndex: 1, previousTerm: 1, entries, commit: 1 } as const
    answersOf(machine, { ...fromLeader, ...append })
    for (const [index, commit] of [
      [3, 3],
      [2, 3],
    ] as const) {
      const snapshot = { ...firstSnapshot(['a', 'b', 'c']), index, term: 2 }
      const answers = answersOf(machine, { ...fromLeader, type: 'install-snapshot', snapshot })
      expect(answers).toMatchObject([{ type: 'append-accepted', index: commit }])
    }
    expect([machine.snapshot?.index, machine.raft.status.lastIndex]).toEqual([1, 4])
    machine.work()
    machine.compact()
    const snapshot = { ...firstSnapshot(['a', 'b', 'c']), index: 2, term: 2 }
    const answers = answersOf(machine, { ...fromLeader, type: 'install-snapshot', snapshot })
    expect(answers).toMatchObject([{ type: 'append-accepted', index: 3 }])
  })

  it('§6.7 it holds the configuration of its entry, not a later one', () => {
    const cluster = new Cluster('abc')
    const a = cluster.elect('a')
    const before = a.raft.status.applied
    offer(a, '-c -b', 'explicit')
    cluster.settle()
    const joint = a.raft.status.applied
    offer(a, '')
    cluster.settle()
    const configurationAt = (index: number) => a.raft.snapshotAt(index, command(0)).configuration
    expect(configurationAt(before)).toMatchObject({ voters: ['a', 'b', 'c'], outgoing: [] })
    expect(configurationAt(joint)).toMatchObject({ voters: ['a'], outgoing: ['a', 'b', 'c'] })
    expect(configurationAt(a.raft.status.applied)).toMatchObject({ voters: ['a'], outgoing: [] })
  })

  it('§6.8 trap 8: while one is installed another one is refused, and the member does not campaign', () => {
    const { cluster, a, b } = withSleeper()
    b.start()
    const send = (): void => {
      const snapshot = a.raft.snapshotAt(a.raft.status.applied, new Uint8Array(0))
      b.raft.step({ type: 'install-snapshot', from: 'a', to: 'b', term: 2, snapshot })
    }
    send()
    b.work()
    a.raft.propose(command(6))
    cluster.work('a', 'c')
    send()
    b.raft.campaign()
    // It is applied when the state machine has it.
    expect(b.raft.status).toMatchObject({ role: { kind: 'follower' }, lastIndex: 7, applied: 1 })
    expect(b.work()).toEqual([])
    expect(b.flush()).toMatchObject([{ type: 'append-accepted', index: 7 }])
  })

  it('entries kept after compaction spare slow followers the snapshot', () => {
    const cluster = new Cluster('abc')
    const [a, b] = [cluster.elect('a'), cluster.machine('b')]
    cluster.isolate('b')
    for (let value = 1; value <= 5; value += 1) a.raft.propose(command(value))
    cluster.settle()
    a.compact(5)
    cluster.heal()
    beat(cluster, 'a')
    expect([b.commands.length, b.snapshot?.index]).toEqual([5, 1])
  })
})

it.each<[string, ConfigurationChange['transition'], string, string, string]>([
  ['~c', 'auto', 'appended', 'ab', 'c'],
  ['~b ~c', 'auto', 'appended', 'a', 'bc'],
  ['-c', 'implicit', 'appended', 'ab', ''],
  ['~c', 'explicit', 'appended', 'ab/abc', ''],
  ['-a -b -c', 'auto', 'no-voter-left', 'abc', ''],
  ['', 'auto', 'not-joint', 'abc', ''],
])(
  'the change "%s" of abc (%s) is %s, and leaves the voters %s and the learners "%s"',
  (changes, transition, ...expected) => {
    const cluster = new Cluster('abc')
    const a = cluster.elect('a')
    const result = offer(a, changes, transition)
    beat(cluster, 'a')
    expect([result, votersAt(a), a.raft.status.configuration.learners.join('')]).toEqual(expected)
  },
)

it('§5.3 a joint configuration cannot be entered from another one', () => {
  const cluster = new Cluster('abc')
  const a = cluster.elect('a')
  offer(a, '-c', 'explicit')
  beat(cluster, 'a')
  expect(offer(a, '+d +e')).toBe('still-joint')
})

it('an update keeps the vote of its member', () => {
  const cluster = new Cluster('abc')
  const a = cluster.elect('a')
  a.raft.proposeChange({ changes: [{ kind: 'update', member: 'c' }] })
  cluster.settle()
  expect([a.entries.at(-1)?.kind, votersAt(a)]).toEqual(['configuration', 'abc'])
})

it.each([
  ['~a', true, 'no-leader'],
  ['-a', false, 'not-a-member'],
])(
  'after the change %s, with stepDownOnRemoval %s, a refuses proposals as %s',
  (changes, stepDownOnRemoval, reason) => {
    const cluster = new Cluster('abc', { stepDownOnRemoval })
    const a = cluster.elect('a')
    offer(a, changes)
    cluster.settle()
    expect(a.raft.propose(command(1))).toEqual({ kind: 'refused', reason })
  },
)

it('a leader takes proposals again when the target of its transfer is removed', () => {
  const cluster = new Cluster('abc')
  const a = cluster.elect('a')
  cluster.isolate('c')
  offer(a, '-c')
  a.raft.transferLeadership('c')
  cluster.settle()
  expect(a.raft.propose(command(1)).kind).toBe('appended')
})

it('a member with a durable state machine restarts with the members of the entries that it has applied', () => {
  const cluster = new Cluster('abc')
  const a = cluster.elect('a')
  offer(a, '-c')
  cluster.settle()
  const { snapshot, hardState, entries } = a
  const { applied } = a.raft.status
  const raft = new Raft({ id: 'a', random: { next: () => 0 }, snapshot, hardState, entries, applied })
  expect(raft.status.configuration.voters).toEqual(['a', 'b'])
})

it.each([
  ['the only voter', 'auto', 'leader'],
  ['the only new voter of a joint configuration', 'explicit', 'follower'],
] as const)('§3.17 with a disk that hangs, %s (%s) ends as a %s', (_, transition, kind) => {
  const cluster = new Cluster('ab', { checkQuorum: false })
  const a = cluster.elect('a')
  offer(a, '-b', transition)
  cluster.settle()
  a.raft.propose(command(1))
  a.work()
  cluster.tick('a', 11)
  expect(a.raft.role.kind).toBe(kind)
})

describe('a member whose uncommitted change of term 2 was replaced in term 3', () => {
  function withLostChange(): Machine {
    const cluster = new Cluster('abc', { preVote: false, checkQuorum: false })
    const a = cluster.elect('a')
    cluster.isolate('a')
    offer(a, '-c')
    cluster.settle()
    a.crash()
    a.start()
    return a
  }

  it('does not commit the change when a voter reports that index as committed', () => {
    const a = withLostChange()
    a.raft.campaign()
    answersOf(a, { type: 'vote', from: 'b', to: 'a', term: 3, isGranted: false, commit: 3, commitTerm: 3 })
    expect(a.raft.status).toMatchObject({ commit: 2, lastIndex: 3 })
  })

  it('§6.6 replaces its log by a snapshot of that index', () => {
    const a = withLostChange()
    const snapshot = { ...firstSnapshot(['a', 'b', 'c'], command(7)), index: 3, term: 3 }
    answersOf(a, { type: 'install-snapshot', from: 'b', to: 'a', term: 3, snapshot })
    expect([a.raft.termAt(3), a.commands, votersAt(a)]).toEqual([3, [7], 'abc'])
  })
})

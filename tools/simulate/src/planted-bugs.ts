/**
 * Classic bugs, as changes to the source text. Most were found in real systems: docs/rules/raft.md §14. Each must be noticed
 * by the simulation; one that is not shows what it fails to look at.
 */

export type PlantedBug = {
  readonly name: string
  /** What somebody got wrong. */
  readonly about: string
  /** From the root of the repository. */
  readonly file: string
  /** It occurs once. */
  readonly find: string
  readonly replace: string
}

const raft = 'libs/raft/src/raft.ts'
const leadership = 'libs/raft/src/leadership.ts'
const log = 'libs/raft/src/raft-log.ts'
const members = 'libs/raft/src/members.ts'
const server = 'libs/sim/src/server.ts'
const disk = 'libs/sim/src/disk.ts'
const replica = 'libs/replica/src/apply/replica-loop.ts'

export const plantedBugs: readonly PlantedBug[] = [
  {
    name: 'no-flush',
    about: 'votes and acknowledgements leave before the disk has what they promise',
    file: server,
    find: 'for (const message of ready.sendNow) this.#send(message)',
    replace: 'for (const message of [...ready.sendNow, ...ready.sendAfterSync]) this.#send(message)',
  },
  {
    name: 'lost-vote',
    about: 'the vote is not stored, so a member votes again after a restart',
    file: disk,
    find: 'this.hardState = hardState',
    replace: 'this.hardState = { ...hardState, votedFor: undefined }',
  },
  {
    name: 'two-votes',
    about: 'a member votes for everybody who asks',
    file: raft,
    find: 'return this.#votedFor === candidate || (this.#votedFor === undefined && this.#role.leader === undefined)',
    replace: 'return candidate !== undefined',
  },
  {
    name: 'short-log-wins',
    about: 'a candidate gets votes although it lacks entries',
    file: log,
    find: 'return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex)',
    replace: 'return lastTerm >= 0 && lastIndex >= 0',
  },
  {
    name: 'old-votes-count',
    about: 'votes of an earlier election count in the next one',
    file: raft,
    find: 'this.#members.forgetVotes()',
    replace: '',
  },
  {
    name: 'commit-by-counting',
    about: 'an entry of an earlier term is committed because a majority has it',
    file: leadership,
    find: 'log.termAt(index) !== this.#term) return',
    replace: 'log.termAt(index) === undefined) return',
  },
  {
    name: 'own-disk-forgotten',
    about: 'the leader counts itself before its own disk has the entries',
    file: leadership,
    find: 'self.match = this.#log.durable',
    replace: 'self.match = this.#log.lastIndex',
  },
  {
    name: 'learners-vote',
    about: 'learners count as if they were voters',
    file: members,
    find: 'this.#voters = known(configuration.voters)',
    replace: 'this.#voters = known([...configuration.voters, ...configuration.learners])',
  },
  {
    name: 'one-majority',
    about: 'in a joint configuration only the new majority is asked',
    file: members,
    find: 'this.#outgoing = known(configuration.outgoing)',
    replace: 'this.#outgoing = []',
  },
  {
    name: 'two-changes',
    about: 'a second membership change begins before the first is in force',
    file: leadership,
    find: "if (this.#changesFrom > this.#log.applied) return 'change-pending'",
    replace: '',
  },
  {
    name: 'campaign-too-early',
    about: 'a member stands for election before it has applied who may vote',
    file: raft,
    find: '!log.hasChange(log.applied, log.committed)',
    replace: 'true',
  },
  {
    name: 'append-cuts',
    about: 'an old, short append cuts off what came after it',
    file: log,
    find: 'if (first === -1) return',
    replace:
      'if (first === -1) { const end = entries.at(-1)?.index; if (end !== undefined && end > this.#committed && end < this.lastIndex) this.#truncate(end + 1); return }',
  },
  {
    name: 'commit-too-far',
    about: 'a follower commits to the end of its log, not of the append',
    file: raft,
    find: 'log.commitTo(Math.min(commit, last))',
    replace: 'log.commitTo(Math.min(commit, log.lastIndex))',
  },
  {
    name: 'heartbeat-commits',
    about: 'a heartbeat tells a follower to commit what it never acknowledged',
    file: leadership,
    find: 'commit: Math.min(match, this.#log.committed),',
    replace: 'commit: Math.min(match + 1000, this.#log.committed),',
  },
  {
    name: 'late-word-believed',
    about: 'a late word from the disk is taken for entries that replaced the written ones',
    file: log,
    find: 'for (const write of this.#writes) write.upTo = Math.min(write.upTo, start - 1)',
    replace: '',
  },
  {
    name: 'tail-stays',
    about: 'the disk appends behind entries that were replaced',
    file: disk,
    find: 'if (kept !== -1) this.entries.length = kept',
    replace: 'if (kept !== -1) this.entries.splice(kept, entries.length)',
  },
  {
    name: 'unproved-read',
    about: 'a leader answers reads without asking whether it still leads',
    file: leadership,
    find: 'this.#reads.takeConfirmed(this.#members.majorityRound)',
    replace: 'this.#reads.takeConfirmed(this.#round)',
  },
  {
    name: 'old-heartbeat-proves',
    about: 'a read is proved by a heartbeat that left before it came',
    file: leadership,
    find: 'index < this.#termStart ? Number.POSITIVE_INFINITY : this.#round + 1',
    replace: 'index < this.#termStart ? Number.POSITIVE_INFINITY : this.#round',
  },
  {
    name: 'early-read',
    about: 'a new leader answers reads before it knows what is committed',
    file: leadership,
    find: 'index < this.#termStart ? Number.POSITIVE_INFINITY : this.#round + 1',
    replace: 'this.#round + 1',
  },
  {
    name: 'read-before-apply',
    about: 'a read is served before the state machine has come to its index',
    file: server,
    find: 'const served = this.#reads.filter(({ index }) => index <= applied)',
    replace: 'const served = this.#reads.filter(({ index }) => index <= applied + 1000)',
  },
  {
    name: 'reads-reuse-numbers',
    about: 'after a restart, reads have the numbers of those before it',
    file: raft,
    find: 'this.#nextRead = Math.floor(random.next() * 2 ** 32) * 2 ** 20',
    replace: 'this.#nextRead = 1',
  },
  {
    name: 'snapshot-index-off',
    about: 'a snapshot holds more than its index says',
    file: server,
    find: 'const snapshot = raft.snapshotAt(index, bytesOf(this.commands))',
    replace:
      'const snapshot = raft.snapshotAt(Math.max(index - 1, this.#disk.snapshot?.index ?? 0), bytesOf(this.commands))',
  },
  {
    name: 'snapshot-latest-members',
    about: 'a snapshot holds the members of the first snapshot, not of its entry',
    file: members,
    find: 'return this.#history.findLast((since) => since.index <= index)?.configuration',
    replace: 'return this.#history[0]?.configuration',
  },
  {
    name: 'old-snapshot-installed',
    about: 'a snapshot that comes late throws newer entries away',
    file: raft,
    find: '} else if (index > log.committed) {',
    replace: '} else {',
  },
  {
    name: 'founders-unknown',
    about: 'who joins reads the log from its beginning, and takes itself for the whole cluster',
    file: 'libs/raft/src/snapshot.ts',
    find: '  index: 1,\n  term: 1,',
    replace: '  index: 0,\n  term: 0,',
  },
  {
    name: 'missed-change',
    about: 'a candidate that missed a membership change asks the wrong members for ever',
    file: raft,
    find: 'if (!isGranted && this.#isStanding',
    replace: 'if (isGranted && !isGranted && this.#isStanding',
  },
  {
    name: 'answer-before-flush',
    about: 'the log says that a write is durable, and has not flushed it',
    file: 'libs/replica/src/threads/log-part.ts',
    find: '    log.sync()\n',
    replace: '',
  },
  {
    name: 'hard-state-unwritten',
    about: 'the log gets no votes and terms, only the commit now and then',
    file: 'libs/replica/src/consensus/log-writer.ts',
    find: 'if (isPromise || hardState.commit',
    replace: 'if (hardState.commit',
  },
  {
    name: 'own-clock',
    about: 'each member applies a write at the time that its own clock shows',
    file: 'libs/replica/src/apply/applier.ts',
    find: 'machine.apply(this.#decode(record, index), { index, timeMs })',
    replace: 'machine.apply(this.#decode(record, index), { index, timeMs: time.nowMs() })',
  },
  {
    name: 'clock-goes-back',
    about: 'a late message sets the time back, and what is written then ends early',
    file: 'libs/replica/src/cluster-time.ts',
    find: 'timeMs + withinMs',
    replace: 'timeMs',
  },
  {
    name: 'written-twice',
    about: 'a leader takes a write again that was passed to it twice',
    file: 'libs/replica/src/consensus/pending-proposals.ts',
    find: 'let next = Math.max(this.#next.get(origin) ?? 0, oldest)',
    replace: 'let next = oldest',
  },
  {
    name: 'passed-too-early',
    about: 'writes are passed to a new leader before it is known which ones the old one committed',
    file: 'libs/replica/src/consensus/forwarding.ts',
    find: 'if (leader === undefined || term !== this.#settledTerm) return',
    replace: 'if (leader === undefined) return',
  },
  {
    name: 'failed-write-forwarded',
    about: 'a write is forwarded to the leader after its client was told of a timeout',
    file: 'libs/replica/src/consensus/forwarding.ts',
    find: 'if (this.#pending.count > 0) this.#dropFailed()',
    replace: '',
  },
  {
    name: 'served-too-early',
    about: 'a member serves clients before it has caught up',
    file: 'libs/replica/src/consensus/read-barrier.ts',
    find: ' || appliedIndex < state.index',
    replace: '',
  },
  {
    name: 'snapshot-name-off',
    about: 'a snapshot of the store holds one entry more than its name says',
    file: 'libs/replica/src/apply/snapshotter.ts',
    find: 'working = run(applied).finally',
    replace: 'working = run({ ...applied, index: applied.index - 1 }).finally',
  },
  {
    name: 'deadlines-forgotten',
    about: 'a snapshot of the store has no times to live',
    file: 'libs/kv-store/src/v2/restore.ts',
    find: 'if (node.deadlineMs !== undefined) tree.setDeadline(slot, node.deadlineMs)',
    replace: '',
  },
  {
    name: 'watch-skips',
    about: 'a watcher that comes back misses the first event',
    file: 'libs/kv-store/src/v2/watch-history.ts',
    find: 'let i = fromIndex - oldest.index;',
    replace: 'let i = fromIndex - oldest.index + 1;',
  },
  {
    name: 'torn-record-believed',
    about: 'the log takes a record whose checksum is wrong',
    file: 'libs/wal/src/record.ts',
    find: 'return end <= bytes.length && crc32(bytes, payloadAt, end, seed) === header.payloadChecksum',
    replace: 'return end <= bytes.length && seed === seed',
  },
  {
    name: 'vote-needs-no-flush',
    about: 'a flush is asked for entries only, not for votes',
    file: raft,
    find: 'sync: isPromise || entries',
    replace: 'sync: entries',
  },
  {
    name: 'longer-log-wins',
    about: 'a longer log wins against one of a later term',
    file: log,
    find: '(lastTerm === this.lastTerm && lastIndex >= this.lastIndex)',
    replace: 'lastIndex >= this.lastIndex',
  },
  {
    name: 'previous-unchecked',
    about: 'a follower appends without comparing the term of the entry before',
    file: raft,
    find: 'log.termAt(previousIndex) === previousTerm',
    replace: 'log.termAt(previousIndex) !== undefined',
  },
  {
    name: 'half-is-majority',
    about: 'half of an even number of voters commits',
    file: 'libs/raft/src/quorum.ts',
    find: 'indexes[indexes.length >> 1]',
    replace: 'indexes[(indexes.length - 1) >> 1]',
  },
  {
    name: 'change-before-own-term',
    about: 'a new leader changes members before it has committed an entry',
    file: leadership,
    find: 'this.#changesFrom = log.lastIndex',
    replace: '',
  },
  {
    name: 'segment-name-unflushed',
    about: 'the name of a new segment is not flushed',
    file: 'libs/wal/src/log.ts',
    find: 'this.#deps.disk.syncDirectory(this.#folder)\n      this.#file.close()',
    replace: 'this.#file.close()',
  },
  {
    name: 'segment-without-vote',
    about: 'a new segment does not repeat the latest vote',
    file: 'libs/wal/src/log.ts',
    find: 'if (hardState !== undefined) this.#hardState = hardState',
    replace: '',
  },
  {
    name: 'purged-too-much',
    about: 'segments are removed that the snapshot does not cover',
    file: 'libs/wal/src/log.ts',
    find: 'if (oldest.maxIndex > keepAfterIndex) return',
    replace: '',
  },
  {
    name: 'flush-error-ignored',
    about: 'the log goes on after a flush has failed',
    file: 'libs/wal/src/log.ts',
    find: 'this.#file.sync()',
    replace: 'try { this.#file.sync() } catch {}',
  },
  {
    name: 'old-write-unflushed',
    about: 'what a killed process has written counts as flushed',
    file: 'libs/wal/src/open-log.ts',
    find: '    flushAgain(file, last)\n',
    replace: '',
  },
  {
    name: 'snapshot-unflushed',
    about: 'a snapshot gets its name before it is flushed',
    file: 'libs/wal/src/snapshots.ts',
    find: 'await file.sync()\n        await file.close()',
    replace: 'await file.close()',
  },
  {
    name: 'snapshot-name-unflushed',
    about: 'the name of a snapshot is not flushed',
    file: 'libs/wal/src/snapshots.ts',
    find: 'await disk.syncDirectory(folder)',
    replace: '',
  },
  {
    name: 'full-disk-ignored',
    about: 'a write that found no room counts as written',
    file: 'libs/replica/src/threads/log-part.ts',
    find: 'return !isOutOfSpace\n',
    replace: 'return true\n',
  },
  {
    name: 'sent-before-flush',
    about: 'a member of the store answers others without waiting for its log',
    file: 'libs/replica/src/consensus/log-writer.ts',
    find: 'this.#pending.length === 0 && this.#recordCount === countBefore',
    replace: 'this.#pending.length === 0',
  },
  {
    name: 'tail-applied-at-start',
    about: 'a start applies entries that are not committed',
    file: 'libs/replica/src/consensus/recovered-log.ts',
    find: 'if (index > this.#committed) return false',
    replace: '',
  },
  {
    name: 'origin-ignored',
    about: 'a member takes the write of another one for its own',
    file: 'libs/replica/src/consensus/pending-proposals.ts',
    find: 'let at = 0; at < 8',
    replace: 'let at = 4; at < 8',
  },
  {
    name: 'local-quorum-read',
    about: 'a quorum read is answered from the local tree',
    file: replica,
    find: 'else this.#submit(command, settle)',
    replace:
      "else if (command.kind === 'get') settle({ kind: 'applied', outcome: this.#options.machine.apply(command, {}) })\nelse this.#submit(command, settle)",
  },
  {
    name: 'members-not-restored',
    about: 'a member keeps its old list of members when it installs a snapshot',
    file: replica,
    find: 'membership.restore(',
    replace: 'if (this.members.length === 0) membership.restore(',
  },
  {
    name: 'never-promoted',
    about: 'a new member never gets its vote',
    file: 'libs/replica/src/consensus/raft-driver.ts',
    find: 'this.#membership.promoteLearner(this.#commits.appliedIndex)',
    replace: '',
  },
  {
    name: 'expired-locally',
    about: 'a member ends keys by itself, and not through the log',
    file: replica,
    find: 'this.#submit(deadlines.commandAt(timeMs), settled)',
    replace: 'settled(options.machine.apply(deadlines.commandAt(timeMs), { timeMs }))',
  },
  {
    name: 'never-expired',
    about: 'nobody ends keys whose time is over',
    file: 'libs/kv-server/src/replica/store-machine.ts',
    find: '() => store.nextDeadlineMs',
    replace: '() => undefined',
  },
  {
    name: 'watch-outlives-snapshot',
    about: 'a watcher is not told that a snapshot has skipped changes',
    file: 'libs/kv-store/src/v2/store.ts',
    find: 'this.#hub.endAll()',
    replace: '',
  },
]

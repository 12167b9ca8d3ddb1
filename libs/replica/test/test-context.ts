/** Real `Raft` members a, b and c, of which a leads, for tests of single components of the consensus thread. */
import { firstSnapshot, type MemberId, Raft } from '@cluster/raft'
import type { ConsensusThreadDeps } from '../src/consensus/context.ts'
import type { ConsensusToApplyMessage } from '../src/threads/messages.ts'
import type { PeerMessage } from '../src/transport/peers.ts'

export function createTestCluster(learners: readonly MemberId[] = []) {
  const first = firstSnapshot(['a', 'b', 'c'])
  const snapshot = { ...first, configuration: { ...first.configuration, learners } }
  const open = (id: MemberId) => {
    const raft = new Raft({ id, random: { next: () => 0 }, snapshot })
    const sent: PeerMessage[] = []
    const notified: ConsensusToApplyMessage[] = []
    const notifiedQuietly: ConsensusToApplyMessage[] = []
    const time = { ticks: 0 }
    const context: ConsensusThreadDeps = {
      raft,
      send: (message) => void sent.push(message),
      notify: (message) => void notified.push(message),
      notifyQuietly: (message) => void notifiedQuietly.push(message),
      ticks: () => time.ticks,
      monotonicMs: () => time.ticks * 100,
    }
    /** Lets ticks pass for a component. Raft itself does not tick, so the leader stays. */
    const tick = (component: { tick(): void }, count: number): void => {
      for (let done = 0; done < count; done += 1) {
        time.ticks += 1
        component.tick()
      }
    }
    return { raft, context, sent, notified, notifiedQuietly, tick }
  }
  const [leader, follower] = [open('a'), open('b')]
  const rafts = [leader.raft, follower.raft, ...['c', ...learners].map((id) => open(id).raft)]
  /** Exchanges messages until nothing is left to do. The members in `hungDisks` store and acknowledge no entries. */
  const settle = (hungDisks: readonly MemberId[] = []): void => {
    for (let round = 0; round < 20; round += 1) {
      for (const raft of rafts.filter(({ id }) => !hungDisks.includes(id))) {
        const ready = raft.ready()
        if (ready === undefined) continue
        raft.persisted(ready.number)
        const last = ready.committed.at(-1)
        if (last !== undefined) raft.applied(last.index)
        for (const message of [...ready.sendNow, ...ready.sendAfterSync])
          rafts.find(({ id }) => id === message.to)?.step(message)
      }
    }
  }
  leader.raft.campaign()
  settle()
  return { leader, follower, settle, term: leader.raft.role.term }
}

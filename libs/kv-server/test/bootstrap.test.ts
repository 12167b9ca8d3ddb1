import { expect, it } from 'vitest'
import { bootstrap } from '../src/bootstrap.ts'
import { createMemoryReplica } from './memory-replica.ts'

const settings = {
  name: 'first',
  peerUrls: ['http://10.0.0.1:2380'],
  clientUrls: [],
  clusterToken: '',
  clusterVersion: '2.3.0',
}

it.each([0, 1, 2])(
  'a new member names the remedy if its old cluster reaches it after %i of its first writes',
  async (writes) => {
    const replica = createMemoryReplica({ clock: { nowMs: 0 } })
    const propose = replica.propose.bind(replica)
    let left = writes
    const reached = Object.assign(replica, {
      propose: (...[command, settle]: Parameters<typeof propose>) =>
        left-- > 0 ? propose(command, settle) : settle({ kind: 'failed', failure: 'refounded' }),
    })
    await expect(bootstrap(reached, settings)).rejects.toMatchObject({
      code: 'replica/refounded',
      hint: expect.stringContaining('move its data directory aside'),
    })
  },
)

it('a member with data of its own is not told to move it aside if another cluster claims it', async () => {
  const replica = createMemoryReplica({ clock: { nowMs: 0 } })
  await bootstrap(replica, settings)
  const claimed = Object.assign(replica, {
    propose: (...[, settle]: Parameters<typeof replica.propose>) => settle({ kind: 'failed', failure: 'refounded' }),
  })
  await expect(bootstrap(claimed, settings)).rejects.toMatchObject({
    code: 'kv-server/start-failed',
    hint: expect.stringContaining('stop the group that has the wrong data'),
  })
})

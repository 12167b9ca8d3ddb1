/**
 * Three members whose network loses messages and falls apart, and whose machines lose their power, while clients write.
 * What was acknowledged is there in the end, once, on all of them. A seed decides everything.
 */
import { seededRandom } from '@cluster/prelude'
import { dropAllUnsyncedWrites, keepAllUnsyncedWrites, type PowerCutSurvivalPolicy } from '@cluster/testing/memory-disk'
import { sampleSeeds } from '@cluster/testing/support/sample-size'
import { expect, it } from 'vitest'
import type { RunningReplica } from '../src/replica/store-replica.ts'
import { createCluster, ids } from './local-cluster.ts'
import { append, propose } from './local-replica.ts'

const valuesOf = ({ store }: RunningReplica): readonly (string | undefined)[] =>
  (store.childrenOf('/1/queue') ?? []).map((name) => store.valueOf(`/1/queue/${name}`))

async function run(seed: number): Promise<void> {
  const random = seededRandom(seed)
  const below = (count: number): number => Math.floor(random.next() * count)
  const { network, disks, pass, settle, start } = createCluster({
    seed,
    recentMax: seed % 2 === 0 ? 10 : undefined,
    onFatal: (_, error) => {
      throw error
    },
  })
  const members = new Map<string, RunningReplica>()
  const acknowledged: string[] = []
  let written = 0
  const lives = new Map<string, number>()
  const startAgain = (id: string): void => {
    const life = (lives.get(id) ?? 0) + 1
    lives.set(id, life)
    void start(id).then((member) => {
      // Its machine may have lost its power again before it was up.
      if (lives.get(id) === life) members.set(id, member)
    })
  }
  const restart = (id: string, survival: PowerCutSurvivalPolicy): void => {
    const disk = disks.get(id)
    if (disk !== undefined) disks.set(id, disk.crash(survival))
    members.delete(id)
    startAgain(id)
  }
  for (const id of ids) startAgain(id)
  for (let step = 0; step < 60; step += 1) {
    const cut = below(6) === 0 ? ids[below(3)] : undefined
    const loss = below(4) === 0 ? 0.2 : 0
    network.passes = ({ from, to }) => from !== cut && to !== cut && random.next() >= loss
    const id = ids[below(3)] ?? ''
    if (below(8) === 0) restart(id, below(2) === 0 ? dropAllUnsyncedWrites : keepAllUnsyncedWrites)
    for (const member of members.values()) {
      for (let count = below(5); count > 0; count -= 1) {
        written += 1
        const value = `${written}`
        void propose(member, append(value)).then(({ kind }) => kind === 'applied' && acknowledged.push(value))
      }
    }
    await pass(below(1500))
  }
  network.passes = () => true
  await pass(10_000)
  expect([...members.keys()].sort()).toEqual([...ids])
  const [first = [], ...others] = [...members.values()].map(valuesOf)
  for (const other of others) expect(other).toEqual(first)
  expect(new Set(first).size).toBe(first.length)
  expect(acknowledged.filter((value) => !first.includes(value))).toEqual([])
  expect(acknowledged.length).toBeGreaterThan(20)
  await settle(Promise.all([...members.values()].map((member) => member.close(20))))
}

it.each(sampleSeeds(10))('loses and repeats nothing: seed %i', run)

import { toRevision } from '@cluster/kv/internal'
import { silentLogger } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { unitKeys, viewOf } from '../../test/secret-views.ts'
import { encodeJobObject, encodeUnitText } from '../registry/codec.ts'
import { createKeyspace } from '../registry/keyspace.ts'
import { createClusterViewReader } from '../registry/view-reader.ts'
import { createMemoryCheckpointStorage, openCheckpointer } from './checkpoint.ts'
import { createDataLossGuard } from './data-loss-guard.ts'

const keyspace = createKeyspace('/f')
const hash = '8385c9176f09a5ee3bbb88d45c6fc3f0b69d1f52'

/** A registry with one unit as `fleetctl start` makes it: submitted first, then wanted, then placed. */
function viewWith(at: number, keys: Readonly<Record<string, string>> = {}) {
  const revision = toRevision(at)
  const text = [keyspace.unitText(hash), encodeUnitText('[Service]\nExecStart=/bin/sleep infinity\n')] as const
  const entries = Object.keys(keys).length === 0 ? [] : [text, ...Object.entries(keys)]
  return createClusterViewReader(keyspace).read(
    entries.map(([key, value]) => ({ key, value, revision })),
    revision,
  )
}

const submitted = { [keyspace.jobObject('a.service')]: encodeJobObject({ name: 'a.service', hash }) }
const wanted = { ...submitted, [keyspace.targetState('a.service')]: 'launched' }
const placed = { ...wanted, [keyspace.target('a.service')]: 'm2' }

async function live(store = createMemoryCheckpointStorage(), storeId?: () => string) {
  const checkpointer = await openCheckpointer(store, { machine: 'm1', bootId: 'b' }, silentLogger)
  const told: string[] = []
  const dataLossGuard = createDataLossGuard(
    checkpointer,
    { storeLostData: ({ units }) => void told.push(units) },
    { storeId },
  )
  return { store, checkpointer, told, ...dataLossGuard }
}

it('running units are protected after the store was wiped, also after a restart of fleetd', async () => {
  const first = await live()
  first.checkpointer.update({ presenceRevision: 900, launched: { 'a.service': hash } })
  await first.checkpointer.flushed()
  const second = await live(first.store)
  second.observe(viewWith(3), true)
  expect([second.told, second.protects('a.service'), second.protects('other.service')]).toEqual([
    ['a.service'],
    true,
    false,
  ])
  // The machine registers in the new store, and from then on that is all it remembers.
  second.checkpointer.update({ presenceRevision: 4 })
  await second.checkpointer.flushed()
  const third = await live(first.store)
  third.observe(viewWith(9), true)
  expect([third.told, third.protects('a.service')]).toEqual([[], true])
})

it.each([
  ['another cluster ID', 'restored', true],
  ['the same cluster ID', 'first', false],
])(
  'a unit that is missing at a higher revision of a store with %s is judged by that ID',
  async (_, laterId, isKept) => {
    let id = 'first'
    const agent = await live(undefined, () => id)
    agent.checkpointer.update({ launched: { 'a.service': hash } })
    agent.observe(viewWith(40, placed), true)
    id = laterId
    agent.observe(viewWith(45), true)
    expect(agent.protects('a.service')).toBe(isKept)
  },
)

it('a unit is kept while it is submitted again, and given up when it has a machine', async () => {
  const agent = await live()
  agent.checkpointer.update({ launched: { 'a.service': hash } })
  agent.observe(viewWith(900, placed), true)
  agent.observe(viewWith(3), true)
  const keeps = [submitted, wanted, placed].map((keys, step) => {
    agent.observe(viewWith(10 + step, keys), false)
    return agent.protects('a.service')
  })
  expect(keeps).toEqual([true, true, false])
})

it('a restored backup does not stop a unit that it lacks, and applies to the units that it has', async () => {
  const agent = await live()
  agent.checkpointer.update({ launched: { 'a.service': hash, 'new.service': hash } })
  agent.observe(viewWith(900, placed), true)
  agent.observe(viewWith(500, placed), true)
  expect([agent.told, agent.protects('a.service'), agent.protects('new.service')]).toEqual([
    ['new.service'],
    false,
    true,
  ])
})

it('a store with a lower revision that has all units is a migration, not data loss', async () => {
  const agent = await live()
  agent.checkpointer.update({ presenceRevision: 900, launched: { 'a.service': hash } })
  agent.observe(viewWith(30, placed), true)
  expect([agent.told, agent.protects('a.service')]).toEqual([[], false])
})

it('a unit that was submitted again and destroyed is not kept', async () => {
  const agent = await live()
  agent.checkpointer.update({ launched: { 'a.service': hash } })
  agent.observe(viewWith(900, placed), true)
  agent.observe(viewWith(3), true)
  agent.observe(viewWith(10, submitted), false)
  agent.observe(viewWith(11), false)
  expect(agent.protects('a.service')).toBe(false)
})

it('running units are protected after a restore, even if its revision is higher by now', async () => {
  const { checkpointer } = await live()
  let generation = 0
  const guard = createDataLossGuard(
    checkpointer,
    { storeLostData: () => undefined },
    { storeGeneration: () => generation },
  )
  checkpointer.update({ launched: { 'a.service': hash } })
  guard.observe(viewWith(10), true)
  expect(guard.protects('a.service')).toBe(false)
  generation = 1
  guard.observe(viewWith(20), true)
  expect(guard.protects('a.service')).toBe(true)
})

it.each([
  ['inactive', true],
  ['loaded', false],
  ['launched', false],
])('a global unit that is submitted again as %s is still kept: %s', async (targetState, isKept) => {
  const agent = await live()
  agent.checkpointer.update({ launched: { 'a.service': hash } })
  agent.observe(viewWith(900, placed), true)
  agent.observe(viewWith(1), true)
  const keys = { ...unitKeys('a.service', '[X-Fleet]\nGlobal=true\n'), 'job/a.service/target-state': targetState }
  agent.observe(viewOf(keys), false)
  expect(agent.protects('a.service')).toBe(isKept)
})

it('a unit that cannot be read after it was submitted again is not taken for a destroyed one', async () => {
  const agent = await live()
  agent.checkpointer.update({ launched: { 'a.service': hash } })
  agent.observe(viewWith(900, placed), true)
  agent.observe(viewWith(3), true)
  agent.observe(viewWith(10, submitted), false)
  agent.observe(viewWith(11, { [keyspace.jobObject('a.service')]: '{' }), false)
  expect(agent.protects('a.service')).toBe(true)
})

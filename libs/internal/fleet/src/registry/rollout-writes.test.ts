import type { Kv } from '@cluster/kv'
import type { Application, UnitText, Write } from '@cluster/rollout'
import { createManualClock, createModelKv } from '@cluster/testing'
import { describe, expect, it } from 'vitest'
import { unitKeys, viewOf } from '../../test/secret-views.ts'
import { encodeJobObject, encodeUnitCommand } from './codec.ts'
import { atRevision } from './key-client.ts'
import { createKeyspace } from './keyspace.ts'
import { createRegistry } from './registry.ts'

const unit = 'web.service'
const seen = unitKeys(unit, '[Service]\nExecStart=/bin/serve\n')
const view = viewOf(seen)
const text: UnitText = { hash: view.units.get(unit)?.hash ?? '', text: '', options: [] }
const otherObject = encodeJobObject({ name: unit, hash: 'b'.repeat(40) })
const revisions = [{ number: 1, sha256: '0'.repeat(64), atMs: 0, user: 'ann', cause: { kind: 'apply' } as const }]
const rolling: Application = { state: 'rolling', revisions, scale: {} }

it.each<[Write, string, string]>([
  [
    { kind: 'application', name: 'shop', before: rolling, after: { ...rolling, state: 'done' } },
    'apps/shop',
    JSON.stringify({ ...rolling, state: 'destroying' }),
  ],
  [{ kind: 'steps', group: unit, before: undefined, after: { steps: [] } }, `steps/${unit}`, '{"steps":[]}'],
  [{ kind: 'request', unit, before: { kind: 'restart' }, after: undefined }, `requests/${unit}`, '{"kind":"move"}'],
  [{ kind: 'owner', unit, before: undefined, after: 'shop' }, `job/${unit}/app`, 'blog'],
  [{ kind: 'create', unit, text, targetState: 'loaded' }, `job/${unit}/object`, otherObject],
  [{ kind: 'text', unit, before: text.hash, after: text }, `job/${unit}/object`, otherObject],
  [{ kind: 'machine-text', unit, machine: 'm1', before: undefined, after: text }, `job/${unit}/text-m1`, 'other'],
  [{ kind: 'target-state', unit, before: 'loaded', after: 'launched' }, `job/${unit}/target-state`, 'inactive'],
  [
    { kind: 'restart', unit, machine: 'm1', order: '1577836800000' },
    `job/${unit}/order-m1`,
    encodeUnitCommand({ id: '1577836800001', kind: 'stop' }),
  ],
  [{ kind: 'destroy', unit, before: text.hash }, `job/${unit}/object`, otherObject],
  [{ kind: 'destroy', unit, before: text.hash }, `job/${unit}/app`, 'blog'],
])('a write changes nothing if its key has changed since the plan (%#)', async (write, changed, value) => {
  await using kv = createModelKv({ clock: createManualClock() })
  for (const [key, stored] of Object.entries({ ...seen, [changed]: value })) await kv.put(`/f/${key}`, stored ?? '')
  const before = await kv.range('/f')
  expect(
    await createRegistry(kv, createKeyspace('/f')).rollout(view, new AbortController().signal)(write),
  ).toBeUndefined()
  expect(await kv.range('/f')).toEqual(before)
})

describe('an instance of which a deposed leader is still deleting the owner', () => {
  const spare = 'web@4.service'
  const keyspace = createKeyspace('/f')

  async function prepare(kv: Kv) {
    await kv.put(keyspace.owner(spare), 'shop')
    const onlyIf = atRevision((await kv.get(keyspace.owner(spare)))?.revision)
    const execute = createRegistry(kv, keyspace).rollout(
      viewOf({ [`job/${spare}/app`]: 'shop' }),
      new AbortController().signal,
    )
    return {
      create: () => execute({ kind: 'create', unit: spare, text, targetState: 'launched' }),
      deleteOwner: () => kv.delete(keyspace.owner(spare), { onlyIf }),
    }
  }

  it('keeps its owner if it is created before the deletion arrives', async () => {
    await using kv = createModelKv({ clock: createManualClock() })
    const { create, deleteOwner } = await prepare(kv)
    expect(await create()).toBeDefined()
    await deleteOwner()
    expect((await kv.get(keyspace.owner(spare)))?.value).toBe('shop')
  })

  it('is not created if the deletion has arrived since the plan', async () => {
    await using kv = createModelKv({ clock: createManualClock() })
    const { create, deleteOwner } = await prepare(kv)
    await deleteOwner()
    expect(await create()).toBeUndefined()
    expect(await kv.get(keyspace.jobObject(spare))).toBeUndefined()
  })
})

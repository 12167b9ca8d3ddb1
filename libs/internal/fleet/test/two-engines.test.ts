/** A deposed leader may still act on its old view. Its writes must then change nothing. */
import type { Write } from '@cluster/rollout'
import { createModelKv } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createKeyspace, createRegistry } from '../src/index.ts'

const keyspace = createKeyspace()
const unit = 'a.service'
const { signal } = new AbortController()

it('an engine neither places nor unschedules a unit that another engine has placed', async () => {
  const { engine } = createRegistry(createModelKv(), keyspace)
  await engine.schedule(unit, 'm1')
  expect(await engine.schedule(unit, 'm2')).toMatchObject({ ok: false })
  expect(await engine.unschedule(unit, 'm2')).toMatchObject({ ok: false })
  expect(await engine.keys.target(unit).get()).toBe('m1')
  expect(await engine.keys.cameFrom(unit).get()).toBeUndefined()
})

it.each<Write>([
  { kind: 'owner', unit, before: undefined, after: 'shop' },
  { kind: 'target-state', unit, before: undefined, after: 'launched' },
  { kind: 'steps', group: unit, before: undefined, after: { steps: [], waitsFor: { kind: 'machines-missing' } } },
])('only one of several leaders makes a planned write of the kind $kind', async (write) => {
  const registry = createRegistry(createModelKv(), keyspace)
  const execute = registry.rollout(await registry.readView(), signal)
  expect(await Promise.all([execute(write), execute(write)])).toEqual([expect.any(Number), undefined])
  expect(await execute(write)).toBeUndefined()
})

it('only one of several leaders gives the free reboot slot away', async () => {
  const { reboots } = createRegistry(createModelKv(), keyspace)
  const give = (machine: string) =>
    reboots.execute(
      {
        kind: 'slots',
        before: undefined,
        after: { slots: [{ machine, state: 'leaving', bootId: 'boot', requestedAtMs: 1, sinceMs: 1 }] },
        events: [],
      },
      signal,
    )
  expect(await Promise.all([give('m1'), give('m2')])).toEqual([expect.any(Number), undefined])
  expect(await give('m3')).toBeUndefined()
})

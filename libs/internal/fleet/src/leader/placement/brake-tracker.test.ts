import type { EngineTask } from '@cluster/scheduler'
import { defaultBrakePolicy } from '@cluster/scheduler/internal'
import { describe, expect, it } from 'vitest'
import { type Keys, viewOf as viewOfKeys } from '../../../test/secret-views.ts'
import { brakeReleaseCodec, encodeMachine, machineRecordCodec } from '../../registry/codec.ts'
import { createRescheduleBrakeTracker, type RescheduleBrakeVerdict } from './brake-tracker.ts'

const all = ['m1', 'm2', 'm3', 'm4', 'm5', 'm6']
const machine = (id: string) => encodeMachine({ id, publicIp: '', metadata: {}, engineDisabled: false, version: '' })
const viewOf = (up: readonly string[], released: readonly string[] = [], keys: Keys = {}) =>
  viewOfKeys({
    ...Object.fromEntries(up.map((id) => [`machines/${id}/object`, machine(id)])),
    'brake/release': released.length === 0 ? undefined : brakeReleaseCodec.encode({ machines: released }),
    ...keys,
  })

/** Six machines with ten units each; a lost machine's units would move, unless they did. */
function scenario(
  policy: Parameters<typeof createRescheduleBrakeTracker>[0] = defaultBrakePolicy,
  keysAtStart: Keys = {},
) {
  const watch = createRescheduleBrakeTracker(policy)
  const left = new Set<string>()
  watch.observe(viewOf(all, [], keysAtStart), all, 0)
  return {
    watch,
    at(
      nowMs: number,
      lost: readonly string[],
      released: readonly string[] = [],
      keys: Keys = {},
    ): RescheduleBrakeVerdict {
      const view = viewOf(
        all.filter((id) => !lost.includes(id)),
        released,
        keys,
      )
      for (const id of all) if (!lost.includes(id)) left.delete(id)
      watch.observe(view, all, nowMs)
      const full = all.filter((id) => !left.has(id))
      const tasksOf = (id: string): readonly EngineTask[] =>
        Array.from({ length: 10 }, (_, index) => ({
          kind: 'unschedule' as const,
          unit: `${id}-${index}.service`,
          machine: id,
          reason: { kind: 'inactive' },
        }))
      const verdict = watch.evaluate({
        view,
        nowMs,
        lost: lost.filter((id) => !left.has(id)),
        placedUnits: 60,
        unitsOn: new Map(full.map((id) => [id, 10])),
        preview: () => lost.filter((id) => !left.has(id)).flatMap(tasksOf),
      })
      for (const id of verdict.letGo) {
        left.add(id)
        for (const task of tasksOf(id)) watch.moved(view, task, nowMs)
      }
      return verdict
    },
  }
}

describe('the brake across rounds', () => {
  it('allows the loss of two of six machines, and holds the loss of three', () => {
    expect(scenario().at(1000, ['m1', 'm2'])).toMatchObject({ letGo: ['m1', 'm2'], state: { kind: 'idle' } })
    expect(scenario().at(1000, ['m1', 'm2', 'm3'])).toMatchObject({
      withheld: new Set(['m1', 'm2', 'm3']),
      letGo: [],
      state: { kind: 'held', reason: { lostMachines: ['m1', 'm2', 'm3'], wouldMove: 30, allowed: 20 } },
    })
  })

  it('counts a unit once if it has moved to a machine that was lost too', () => {
    const { at, watch } = scenario()
    at(1000, ['m1'])
    for (let index = 0; index < 10; index++) {
      const task = {
        kind: 'unschedule',
        unit: `m2-${index}.service`,
        machine: 'm1',
        reason: { kind: 'inactive' },
      } as const
      watch.moved(viewOf(all.slice(1)), task, 1000)
    }
    expect(at(2000, ['m1', 'm2']).letGo).toEqual(['m2'])
  })

  it('counts the moves of the last minute, and keeps holding after it', () => {
    const { at } = scenario()
    expect(at(1000, ['m1']).letGo).toEqual(['m1'])
    expect(at(2000, ['m1', 'm2']).letGo).toEqual(['m2'])
    expect(at(3000, ['m1', 'm2', 'm3'])).toMatchObject({ withheld: new Set(['m3']), state: { kind: 'held' } })
    expect(at(3_600_000, ['m1', 'm2', 'm3'])).toMatchObject({ withheld: new Set(['m3']), state: { kind: 'held' } })
  })

  it('evaluates the remaining machines a minute after some have returned', () => {
    const { at } = scenario()
    at(1000, ['m1', 'm2', 'm3'])
    expect(at(200_000, ['m3']).withheld).toEqual(new Set(['m3']))
    expect(at(259_000, ['m3']).withheld).toEqual(new Set(['m3']))
    expect(at(260_000, ['m3'])).toMatchObject({ letGo: ['m3'], state: { kind: 'idle' }, wasReleased: false })
  })

  it('is idle when all have returned', () => {
    const { at } = scenario()
    at(1000, ['m1', 'm2', 'm3'])
    expect(at(2000, [])).toMatchObject({ withheld: new Set(), letGo: [], state: { kind: 'idle' } })
  })

  it('lets the units of released machines move, and does not count them afterwards', () => {
    const { at } = scenario()
    at(1000, ['m1', 'm2', 'm3'])
    const released = ['m1', 'm2', 'm3']
    expect(at(2000, released, released)).toMatchObject({ letGo: released, state: { kind: 'idle' }, wasReleased: true })
    expect(at(3000, [...released, 'm4'], released)).toMatchObject({ letGo: ['m4'], state: { kind: 'idle' } })
    expect(at(4000, [...released, 'm4', 'm5'], released)).toMatchObject({ letGo: ['m5'] })
    expect(at(5000, [...released, 'm4', 'm5', 'm6'], released)).toMatchObject({ withheld: new Set(['m6']) })
  })

  it('holds nothing when it is off', () => {
    expect(scenario('off').at(1000, all.slice(1))).toMatchObject({ letGo: all.slice(1), state: { kind: 'idle' } })
  })

  const rebootSlot = (state: string): Keys => ({
    'reboot/slots': JSON.stringify({ slots: [{ machine: 'm1', state, bootId: 'b', requestedAtMs: 1, sinceMs: 1 }] }),
  })
  const record = (more = {}): Keys => ({
    'machines/m1/record': machineRecordCodec.encode({ publicIp: '', metadata: {}, version: '', ...more }),
  })

  describe.each<[string, boolean, Keys]>([
    ['has crashed', true, {}],
    ['was only cordoned', true, { 'cordon/m1': '{"drain":false}' }],
    ['was not cleared for its reboot yet', true, rebootSlot('leaving')],
    ['has crashed after its reboot', true, rebootSlot('settling')],
    ['was drained', false, { 'cordon/m1': '{"drain":true}' }],
    ['reboots in turn', false, rebootSlot('cleared')],
    ['was shut down cleanly', false, record({ isShutDown: true })],
    ['was revoked or forgotten', false, { 'machines/m1/record': undefined }],
  ])('a lost machine that %s counts: %s', (_, counts, more) => {
    const keys = { ...record(), ...more }
    const begin = () => scenario(defaultBrakePolicy, record()).at

    it('if it is lost together with others', () =>
      expect(begin()(1000, ['m1', 'm2', 'm3'], [], keys).state.kind).toBe(counts ? 'held' : 'idle'))

    it('if its units have just moved', () => {
      const at = begin()
      at(1000, ['m1'], [], keys)
      expect(at(2000, ['m1', 'm2', 'm3'], [], keys).letGo).toEqual(counts ? [] : ['m2', 'm3'])
    })

    it('if the brake holds it already', () => {
      const at = begin()
      const lost = ['m1', 'm2', 'm3', 'm4']
      at(1000, lost, [], record())
      expect(at(2000, lost, [], keys)).toMatchObject({ letGo: counts ? [] : ['m1'], state: { kind: 'held' } })
    })
  })

  it.each([
    ['that has returned', 2000, []],
    ['after a minute', 62_000, ['m1']],
  ])('does not count the moves off a machine %s', (_, nowMs, stillLost) => {
    const { at } = scenario()
    at(1000, ['m1'])
    expect(at(nowMs, [...stillLost, 'm2', 'm3']).letGo).toEqual(['m2', 'm3'])
  })

  it('keeps holding a single machine that the previous leader held', () => {
    const { at, watch } = scenario()
    watch.takeOver(viewOf([], [], { 'brake/held': '{"lostMachines":["m1","m2","m3"],"wouldMove":10}' }))
    expect(at(1000, ['m3']).withheld).toEqual(new Set(['m3']))
  })
})

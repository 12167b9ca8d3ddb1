/** Machines that die, freeze, are cut off and come back. Which units run where is what systemd in the machines says. */
import { beforeEach, describe, expect, it } from 'vitest'
import { fleetSocket } from '../src/cluster.ts'
import { activeAfterMs, readUnitState, waitForUnitMachine } from '../src/unit-on-machine.ts'
import { unixRequest } from '../src/unix-http.ts'
import { until } from '../src/until.ts'
import {
  eachOnOne,
  everyMachineListed,
  fleetctlDone,
  freshCluster,
  idOf,
  keyOf,
  livesOf,
  machineNames,
  service,
  stayTheSame,
  theLab,
  untilPlaces,
} from './scenario.ts'

beforeEach(freshCluster)

/** Three plain units that never share a machine, two of which stay where they are; and a global one. */
const files = {
  'one@.service': service('[X-Fleet]\nConflicts=one@*.service\n'),
  'every.service': service('[X-Fleet]\nGlobal=true\n'),
}
const pair = ['one@1.service', 'one@2.service']

/** Starts the units; gives the machine of one@1 (the one that will be lost), that of one@2, and the free one. */
async function startUnits(): Promise<{ readonly lost: string; readonly other: string; readonly free: string }> {
  await fleetctlDone(`start ${pair.join(' ')} every.service`, { files })
  const places = await untilPlaces([...pair, 'every.service'], 'all units up', (found) => {
    return pair.every((name) => found[name]?.length === 1) && found['every.service']?.length === 3
  })
  const lost = places['one@1.service']?.[0] ?? ''
  const other = places['one@2.service']?.[0] ?? ''
  return { lost, other, free: machineNames.find((name) => name !== lost && name !== other) ?? '' }
}

/** Waits until the store gives one@1 to another machine and that one runs it. */
async function movedTo(place: string, { from }: { readonly from: string }): Promise<void> {
  await until(() => keyOf('job/one@1.service/target'), {
    what: `one@1 given to ${place}`,
    is: (id) => id === idOf(place),
  })
  await until(() => readUnitState(theLab(), place, 'one@1.service'), {
    what: `one@1 active on ${place}, formerly on ${from}`,
    is: ({ activeState }) => activeState === 'active',
  })
}

describe('a machine whose plug is pulled', () => {
  it('loses its unit to the free machine; the other units live on', async () => {
    const { lost, other, free } = await startUnits()
    const before = await livesOf(['one@2.service', 'every.service'], [other, free])
    const cutMs = await theLab().kill(lost)
    await movedTo(free, { from: lost })
    expect(await activeAfterMs(theLab(), free, 'one@1.service', cutMs)).toBeGreaterThan(0)
    expect(await livesOf(['one@2.service', 'every.service'], [other, free])).toEqual(before)
  })

  it('gets its share of the global unit when it comes back, and nothing moves back to it', async () => {
    const { lost, other, free } = await startUnits()
    await theLab().kill(lost)
    await movedTo(free, { from: lost })
    const before = await livesOf([...pair, 'every.service'], [other, free])
    await theLab().boot(lost)
    await everyMachineListed()
    await until(() => readUnitState(theLab(), lost, 'every.service'), {
      what: 'every.service on the machine that came back',
      is: ({ activeState }) => activeState === 'active',
    })
    expect(await livesOf([...pair, 'every.service'], [other, free])).toEqual(before)
    expect((await readUnitState(theLab(), lost, 'one@1.service')).loadState).toBe('not-found')
  })

  it('that the engine ran on is no worse than any other', async () => {
    const lease = (await keyOf('lease/engine-leader')) ?? ''
    const leader = machineNames.find((name) => lease.includes(idOf(name))) ?? ''
    expect(leader).not.toBe('')
    // As many equal units as machines: each machine gets one.
    const three = ['any@1.service', 'any@2.service', 'any@3.service']
    await fleetctlDone(`start ${three.join(' ')}`, { files: { 'any@.service': service() } })
    const places = await untilPlaces(three, 'one on each machine', (found) => {
      return new Set(three.flatMap((name) => found[name] ?? [])).size === 3
    })
    const moving = three.find((name) => places[name]?.[0] === leader) ?? ''
    const staying = three.filter((name) => name !== moving)
    const others = machineNames.filter((name) => name !== leader)
    const before = await livesOf(staying, others)
    const cutMs = await theLab().kill(leader)
    const place = await waitForUnitMachine(theLab(), moving, { not: leader })
    expect(await activeAfterMs(theLab(), place, moving, cutMs)).toBeGreaterThan(0)
    expect(await livesOf(staying, others)).toEqual(before)
  })
})

describe('a machine that freezes', () => {
  it('loses its unit, and stops its own copy when it thaws; nothing else is touched', async () => {
    const { lost, other, free } = await startUnits()
    await theLab().freeze(lost)
    await movedTo(free, { from: lost })
    const before = await livesOf([...pair, 'every.service'], [other, free])
    const everyBefore = theLab()
      .thaw(lost)
      .then(() => livesOf(['every.service'], [lost]))
    const every = await everyBefore
    await untilPlaces(
      ['one@1.service'],
      'one@1 on the free machine only',
      (places) => places['one@1.service']?.join() === free,
    )
    await everyMachineListed()
    expect(await livesOf([...pair, 'every.service'], [other, free])).toEqual(before)
    expect(await livesOf(['every.service'], [lost])).toEqual(every)
  })
})

async function missedBeats(machine: string): Promise<number> {
  const { text } = await unixRequest(theLab().pathInto(machine, fleetSocket), { path: '/metrics' })
  return Number(/^fleet_beat_failure_count_total (\d+)/m.exec(text)?.[1] ?? 0)
}

describe('a machine that is cut off', () => {
  it('keeps its units running; back on the network it stops only the one that moved', async () => {
    const { lost, other, free } = await startUnits()
    const inside = await livesOf(['one@1.service', 'every.service'], [lost])
    await theLab().cut(lost)
    await movedTo(free, { from: lost })
    expect(await livesOf(['one@1.service', 'every.service'], [lost])).toEqual(inside)
    const outside = await livesOf([...pair, 'every.service'], [other, free])
    await theLab().restore(lost)
    await untilPlaces(
      ['one@1.service'],
      'one@1 on the free machine only',
      (places) => places['one@1.service']?.join() === free,
    )
    await everyMachineListed()
    const { [`every.service on ${lost}`]: everyBefore } = inside
    expect((await livesOf(['every.service'], [lost]))[`every.service on ${lost}`]).toEqual(everyBefore)
    expect(await livesOf([...pair, 'every.service'], [other, free])).toEqual(outside)
  })

  it('for less than its TTL loses nothing', async () => {
    const { lost } = await startUnits()
    const before = await livesOf([...pair, 'every.service'])
    const sh = (script: string) => theLab().run(lost, ['sh', '-ec', script])
    // After a missed beat the default TTL leaves two seconds to end the cut; on a busy host this test needs more.
    await sh('systemctl set-environment FLEET_AGENT_TTL=30s; systemctl restart fleetd')
    try {
      await everyMachineListed()
      const missed = await missedBeats(lost)
      await theLab().cut(lost)
      await until(() => missedBeats(lost), { what: 'a missed beat', everyMs: 200, is: (count) => count > missed })
      await theLab().restore(lost)
      // A leased key does not show its renewals. The last beat was 10 s before the missed one, so this outlasts its TTL.
      await stayTheSame([...pair, 'every.service'], before, 21_000)
      expect(await keyOf('job/one@1.service/target')).toBe(idOf(lost))
    } finally {
      await sh('systemctl unset-environment FLEET_AGENT_TTL; systemctl restart fleetd')
    }
  })
})

describe('a machine that reboots', () => {
  it('comes back with its share, and every unit runs exactly once', async () => {
    const { lost, other } = await startUnits()
    const before = await livesOf(['one@2.service'], [other])
    await theLab().reboot(lost)
    await everyMachineListed()
    await untilPlaces(pair, 'each unit on one machine', eachOnOne)
    await untilPlaces(
      ['every.service'],
      'the global unit everywhere',
      (places) => places['every.service']?.length === 3,
    )
    expect(await livesOf(['one@2.service'], [other])).toEqual(before)
  })
})

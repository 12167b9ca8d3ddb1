/** Units that start others: they are where those are. */

import { sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

let cluster: TestCluster
beforeEach(async () => {
  cluster = await startCluster({ size: 3 })
})
afterEach(() => cluster[Symbol.asyncDispose]())

const machineOf = async (unit: string): Promise<unknown> =>
  (await cluster.ask('GET', `/fleet/v1/units/${unit}`)).json['machineID']

describe('a socket, timer or path is scheduled with the unit that it starts', () => {
  it.each([
    ['web.socket', '[Socket]\nListenStream=8080', 'web.service'],
    ['other.socket', '[Socket]\nListenStream=8080\nService=web.service', 'web.service'],
    ['web.timer', '[Timer]\nOnCalendar=hourly', 'web.service'],
    ['web.path', '[Path]\nPathExists=/srv/x', 'web.service'],
  ])('%s', async (trigger, text, started) => {
    // Whichever comes first, and however the load would spread them.
    await cluster.put(trigger, text)
    await cluster.clock.advance(500)
    await cluster.put('busy.service', sleepServiceText())
    await cluster.put(started, sleepServiceText())
    await cluster.clock.advance(5000)
    expect(await machineOf(started)).toBeDefined()
    expect(await machineOf(trigger)).toBe(await machineOf(started))
  })

  it('and moves with it when its machine is lost', async () => {
    await cluster.put('web.service', sleepServiceText())
    await cluster.put('web.socket', '[Socket]\nListenStream=8080')
    await cluster.clock.advance(3000)
    const before = await machineOf('web.service')
    const index = cluster.machines.findIndex(({ id }) => id === before)
    await cluster.machine(index).powerOff()
    await cluster.clock.advance(20_000)
    const asked = cluster.machine((index + 1) % 3)
    const placeOf = async (unit: string) =>
      (await cluster.ask('GET', `/fleet/v1/units/${unit}`, undefined, asked)).json['machineID']
    expect(await placeOf('web.service')).not.toBe(before)
    expect(await placeOf('web.socket')).toBe(await placeOf('web.service'))
  })

  it('and is free when that is removed, as what-if says before', async () => {
    await cluster.put('web.service', sleepServiceText())
    await cluster.put('web.socket', '[Socket]\nListenStream=8080')
    await cluster.clock.advance(3000)
    const { json } = await cluster.ask('POST', '/fleet/v1/what-if', { remove: ['web.service'] })
    expect(json).toMatchObject({ isSafe: true, moves: [], placed: [], unplaced: [] })
    await cluster.ask('DELETE', '/fleet/v1/units/web.service')
    await cluster.clock.advance(3000)
    expect(await machineOf('web.socket')).toBeDefined()
  })

  it('but not when the unit says where it belongs, or follows its trigger itself', async () => {
    await cluster.put('web.service', sleepServiceText('MachineOf=web.socket'))
    await cluster.put('web.socket', '[Socket]\nListenStream=8080')
    await cluster.clock.advance(3000)
    expect(await machineOf('web.socket')).toBeDefined()
    expect(await machineOf('web.service')).toBe(await machineOf('web.socket'))
  })

  it('nor when the unit follows its trigger by way of others', async () => {
    await cluster.put('web.service', sleepServiceText('MachineOf=tick.timer'))
    await cluster.put('web.socket', '[Socket]\nListenStream=8080')
    await cluster.put('tick.timer', '[Timer]\nOnCalendar=hourly\nUnit=web.socket')
    await cluster.clock.advance(3000)
    expect(await machineOf('web.socket')).toBeDefined()
    expect(await machineOf('web.service')).toBe(await machineOf('tick.timer'))
  })

  it('the trigger of an inactive unit is scheduled on its own', async () => {
    await cluster.put('web.service', sleepServiceText(), 'inactive')
    await cluster.put('web.timer', '[Timer]\nOnCalendar=hourly')
    await cluster.clock.advance(3000)
    expect(await machineOf('web.timer')).toBeDefined()
  })
})

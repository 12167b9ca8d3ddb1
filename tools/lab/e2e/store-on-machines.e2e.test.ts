/** The machines keep the store themselves: any one may lose its power, two may come back, and each fleetd may start again. */
import { beforeEach, describe, expect, it } from 'vitest'
import { activeAfterMs, waitForUnitMachine } from '../src/unit-on-machine.ts'
import { until } from '../src/until.ts'
import {
  eachOnOne,
  everyMachineListed,
  fleetctl,
  fleetctlDone,
  freshCluster,
  livesOf,
  machineNames,
  presenceTtlMs,
  service,
  stayTheSame,
  theLab,
  untilPlaces,
} from './scenario.ts'

beforeEach(freshCluster)

const files = { 'any@.service': service() }
const units = ['any@1.service', 'any@2.service', 'any@3.service']

/** One unit on each machine; gives the unit of each. */
async function startUnits(): Promise<Readonly<Record<string, string>>> {
  await fleetctlDone(`start ${units.join(' ')}`, { files })
  const places = await untilPlaces(units, 'one on each machine', (found) => {
    return new Set(units.flatMap((name) => found[name] ?? [])).size === 3
  })
  return Object.fromEntries(units.map((name) => [places[name]?.[0] ?? '', name]))
}

/** Asks these machines for everything, again and again, until `done` is over. Each must answer each time. */
async function askedAllTheTime<T>(machines: readonly string[], done: Promise<T>): Promise<T> {
  let isOver = false
  const over = done.finally(() => {
    isOver = true
  })
  // Whoever waits for the answers hears of it first.
  over.catch(() => undefined)
  const asking = machines.map(async (on) => {
    while (!isOver) {
      const { code, stderr } = await theLab().exec(on, ['fleetctl', 'list-units'])
      expect([on, code, stderr]).toEqual([on, 0, ''])
    }
  })
  await Promise.all(asking)
  return over
}

describe('a store that three machines keep', () => {
  it.each(machineNames)('lives on when %s loses its power: its unit moves, nothing else does', async (lost) => {
    const unitOf = await startUnits()
    const moving = unitOf[lost] ?? ''
    const others = machineNames.filter((name) => name !== lost)
    const staying = units.filter((name) => name !== moving)
    const before = await livesOf(staying, others)
    const moved = async (): Promise<void> => {
      const cutMs = await theLab().kill(lost)
      const place = await waitForUnitMachine(theLab(), moving, { timeoutMs: 30_000, not: lost })
      expect(await activeAfterMs(theLab(), place, moving, cutMs)).toBeGreaterThan(0)
    }
    await askedAllTheTime(others, moved())
    expect(await livesOf(staying, others)).toEqual(before)
  })

  it('has everything when two of three have lost their power and come back', async () => {
    const unitOf = await startUnits()
    const [left = '', ...lost] = machineNames
    const kept = unitOf[left] ?? ''
    const before = await livesOf([kept], [left])
    await Promise.all(lost.map((name) => theLab().kill(name)))
    await stayTheSame([kept], before, presenceTtlMs * 2)
    const store = await fleetctl('store', { on: left })
    expect([store.code, store.stdout]).toEqual([1, expect.stringContaining('takes no changes until 1 more member')])
    await Promise.all(lost.map((name) => theLab().boot(name)))
    await everyMachineListed()
    await untilPlaces(units, 'each unit on one machine', eachOnOne)
    expect(await livesOf([kept], [left])).toEqual(before)
    await fleetctlDone('store')
    await fleetctlDone('stop any@1.service')
  })

  it('answers each request at the second try at the latest while one fleetd after the other starts again', async () => {
    await startUnits()
    const before = await livesOf(units)
    const restarted = async (): Promise<void> => {
      for (const machine of machineNames) {
        await theLab().run(machine, ['systemctl', 'restart', 'fleetd'])
        await everyMachineListed()
        const isSafe = (text: string): boolean => text.includes('"mayFail": 1')
        const look = async (): Promise<string> => (await fleetctl('store --output json', { on: machine })).stdout
        await until(look, { what: 'a store that is whole', timeoutMs: 60_000, is: isSafe })
      }
    }
    let isOver = false
    const over = restarted().finally(() => {
      isOver = true
    })
    over.catch(() => undefined)
    const { keys } = theLab()
    const failures: string[] = []
    let requests = 0
    const client = async (number: number): Promise<void> => {
      for (let count = 0; !isOver; count += 1) {
        const write = (): Promise<void> => keys.put(`/load/${number}`, String(count))
        requests += 1
        await write().catch(() => write().catch((error: unknown) => void failures.push(String(error))))
      }
    }
    await Promise.all(Array.from({ length: 8 }, (_, number) => client(number)))
    await over
    expect(failures).toEqual([])
    expect(requests).toBeGreaterThan(100)
    expect(await livesOf(units)).toEqual(before)
    await keys.remove('/load')
  })
})

import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { watchNameResolution } from './name-resolution.ts'

it('each change of the link is published once, and an unreadable list is not a missing link', async () => {
  const [without, withLink] = ['    lo: 0 0\nno-fleet-dns: 0 0\n', '    lo: 0 0\nfleet-dns: 0 0\n']
  const readings = [withLink, withLink, without, without, '', without]
  const [clock, stop, changes] = [createManualClock(), new AbortController(), [] as unknown[]]
  const read = async (path: string) => (path === '/proc/net/dev' ? (readings.shift() ?? without) : '')
  const addressesOf = async () => ['169.254.53.53']
  const watching = watchNameResolution(
    { read, addressesOf, onChange: (has) => void changes.push(has), clock },
    stop.signal,
  )
  await clock.advance(60_000)
  stop.abort()
  await watching
  expect(changes).toEqual([true, false, undefined, false])
})

it('with the link, a lookup decides, whatever resolv.conf names, and one failure does not count', async () => {
  const [clock, stop, changes] = [createManualClock(), new AbortController(), [] as unknown[]]
  const machine = { conf: 'nameserver 127.0.0.1\n', failures: 1, lookups: 0, isSilent: false }
  const read = async (path: string) => (path === '/proc/net/dev' ? 'fleet-dns: 0 0\n' : machine.conf)
  const addressesOf = async () => {
    if (machine.isSilent) await new Promise(() => undefined)
    machine.lookups++
    if (machine.failures-- > 0) throw new Error('ENOTFOUND')
    return ['169.254.53.53']
  }
  const onChange = (has: unknown) => void changes.push(has)
  const watching = watchNameResolution({ read, addressesOf, onChange, clock }, stop.signal)
  const after = async (ms: number, change: Partial<typeof machine>) => {
    Object.assign(machine, change)
    await clock.advance(ms)
    return changes.splice(0)
  }
  expect([await after(15_000, {}), machine.lookups]).toEqual([[true], 2])
  expect(await after(7000, { conf: 'nameserver 192.0.2.1\n', failures: Infinity })).toEqual([false])
  expect(await after(35_000, { failures: 0 })).toEqual([true])
  expect(await after(60_000, { isSilent: true })).toEqual([false])
  stop.abort()
  await watching
})

it('while "names setup" is under way, no lookup goes to the upstream server, and the result is unknown', async () => {
  const [clock, stop, askedServers] = [createManualClock(), new AbortController(), [] as string[]]
  const machine = { links: 'lo: 0 0\n', conf: 'nameserver 192.0.2.1\n' }
  const read = async (path: string) => (path === '/proc/net/dev' ? machine.links : machine.conf)
  const addressesOf = async () => {
    askedServers.push(machine.conf)
    return ['169.254.53.53']
  }
  const changes: unknown[] = []
  const onChange = (resolves: unknown) => void changes.push(resolves)
  const watching = watchNameResolution({ read, addressesOf, onChange, clock }, stop.signal)
  for (const change of [{}, { links: 'fleet-dns: 0 0\n' }, { conf: 'nameserver 169.254.53.53\n' }]) {
    Object.assign(machine, change)
    await clock.advance(10_000)
  }
  stop.abort()
  await watching
  expect(askedServers).toEqual(['nameserver 169.254.53.53\n'])
  expect(changes).toEqual([false, undefined, true])
})

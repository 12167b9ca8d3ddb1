import { systemClock } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { probeTunnel } from './probe-tunnel.ts'

/** `false` stands in for ping, so that only the datagrams count. */
const host = {
  clock: { ...systemClock, sleep: (_: number, signal?: AbortSignal) => systemClock.sleep(200, signal) },
  prefix: ['false'],
}

it.each([
  ['127.0.0.1', 1450, 'answered'],
  ['127.0.0.1', 70_000, 'only-small'],
  ['255.255.255.255', 1450, 'silent'],
])('packets to %s of up to %i bytes: %s', async (address, mtu, expected) => {
  expect(await probeTunnel(address, mtu, host)).toBe(expected)
})

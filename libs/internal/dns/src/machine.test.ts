import { endianness } from 'node:os'
import { createManualClock } from '@cluster/testing'
import { expect, it, vi } from 'vitest'
import { followLocalClients, followUpstreams } from './machine.ts'

/** The files of /etc, /proc and /sys. The text of a directory lists its entries. */
const files = vi.hoisted(() => new Map<string, string>())

vi.mock('node:fs', async (original) => {
  const readFileSync = (path: string): string => {
    const text = files.get(path)
    if (text === undefined) throw new Error(`ENOENT: ${path}`)
    return text
  }
  const readdirSync = (path: string) => readFileSync(path).split(' ')
  return { ...(await original<object>()), readFileSync, readdirSync, existsSync: (path: string) => files.has(path) }
})

it.skipIf(endianness() !== 'LE').each([
  ['a bridge of containers', 'br0', true],
  ['a bridge with a network card', 'br1', false],
  ['a bridge with a VLAN', 'br2', false],
  ['a network card', 'eth0', false],
])('a client on %s (%s) is local: %s', (_, device, isLocal) => {
  files
    .set('/proc/net/route', `Iface\n${device}\t007100CB\t00000000\t0001\t0\t0\t0\t00FFFFFF\n`)
    .set('/sys/class/net/br0/brif', 'veth0')
    .set('/sys/class/net/br1/brif', 'veth1 eth0')
    .set('/sys/class/net/br2/brif', 'veth2 vlan7')
    .set('/sys/class/net/eth0/device', '')
    .set('/sys/class/net/vlan7/uevent', 'DEVTYPE=vlan\n')
  expect(followLocalClients(createManualClock())('203.0.113.7')).toBe(isLocal)
})

it('an edit of resolv.conf.upstream applies at once', async () => {
  const clock = createManualClock()
  const upstreams = followUpstreams(clock)
  files.set('/etc/resolv.conf', 'nameserver 169.254.53.53\n').set('/etc/resolv.conf.upstream', 'nameserver 10.0.0.1\n')
  expect(upstreams()).toEqual([{ address: '10.0.0.1', port: 53 }])
  files.set('/etc/resolv.conf.upstream', 'nameserver no-address\nnameserver fd00::53\n')
  await clock.advance(100)
  expect(upstreams()).toEqual([{ address: 'fd00::53', port: 53 }])
})

import { silentLogger } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { describe, expect, it } from 'vitest'
import {
  type AddressFacts,
  decideMachineAddress,
  type MachineAddress,
  type MachineAddressOptions,
  openMachineAddress,
} from './machine-address.ts'

const [outer, mesh, routed, ipv6] = ['203.0.113.1', '10.9.0.1', '172.30.0.11', 'fd00::1']
const config = { publicIp: '', trustDir: '', peers: [], peerAddress: '', overlay: 'vxlan', overlayIface: '' } as const
const interfaces = [
  { device: 'eth0', address: routed },
  { device: 'wg0', address: '10.9.0.99' },
  { device: 'wg0', address: mesh },
  { device: 'eth6', address: ipv6 },
]
const alone: AddressFacts = { joined: undefined, held: [], routed, interfaces }
const joinedAt = (address: string) => ({ ...alone, joined: { address, isRequired: true }, held: [address] })
const late = { ...joinedAt(mesh), held: [] }
const behindNat = { ...alone, joined: { address: outer, isRequired: false } }
const everywhere = (address: string) => ({ publicIp: address, localIp: address, overlayIface: address })

it.each<[string, Partial<Parameters<typeof decideMachineAddress>[0]>, AddressFacts, Partial<MachineAddress>]>([
  ['has not joined', {}, alone, { publicIp: routed, localIp: routed, overlayIface: undefined, isProvisional: false }],
  ['has no route yet', {}, { ...alone, routed: '' }, { publicIp: '', isProvisional: true }],
  ['has joined on a second network', {}, joinedAt(mesh), { ...everywhere(mesh), isProvisional: false }],
  ['lacks the address that it has joined with', {}, late, everywhere(mesh)],
  ['is the clone of an agent', {}, late, { reportedIp: routed, isProvisional: true }],
  ['is a member whose mesh is down', { peers: [`https://${mesh}:2380`] }, late, { reportedIp: mesh }],
  ['is an agent with its address', {}, joinedAt(mesh), { reportedIp: mesh }],
  ['has public_ip', { publicIp: routed }, { ...joinedAt(mesh), held: [routed, mesh] }, everywhere(routed)],
  ['connects to the store despite public_ip', { publicIp: outer }, joinedAt(mesh), { sourceIp: mesh }],
  ['has public_ip for NAT', { publicIp: outer }, joinedAt(mesh), { publicIp: outer, localIp: mesh, overlayIp: outer }],
  ['has joined through NAT', {}, behindNat, { publicIp: routed, localIp: routed, sourceIp: undefined }],
  ['has confirmed its NAT', { publicIp: outer }, behindNat, { publicIp: outer, localIp: routed, overlayIp: outer }],
  ['has joined on loopback', {}, joinedAt('127.0.0.1'), { publicIp: '127.0.0.1', overlayIface: undefined }],
  ['names another interface', { overlayIface: 'eth0' }, joinedAt(mesh), { publicIp: mesh, overlayIface: 'eth0' }],
  ['names an interface with a floating address', { overlayIface: 'wg0' }, joinedAt(mesh), everywhere(mesh)],
  ['uses IPv6', { publicIp: 'FD00:0::1' }, joinedAt(ipv6), { publicIp: ipv6, overlayNeedsIpv4: true }],
  ['uses IPv6 and no overlay', { overlay: 'none' }, joinedAt(ipv6), { localIp: ipv6, overlayNeedsIpv4: undefined }],
  ['names an interface without IPv4', { overlayIface: 'eth6' }, joinedAt(ipv6), { overlayNeedsIpv4: true }],
  ['uses IPv4 for the overlay alone', { overlayIface: 'eth0' }, joinedAt(ipv6), { overlayNeedsIpv4: undefined }],
])('the address of a machine that %s', (_, settings, facts, expected) =>
  expect(decideMachineAddress({ ...config, ...settings }, facts)).toMatchObject(expected),
)

describe('at the start', () => {
  function start(facts: AddressFacts, options: Partial<MachineAddressOptions> = {}) {
    const [clock, stop] = [createManualClock(), new AbortController()]
    const world = { facts, reasons: [] as (string | undefined)[] }
    const onWait: MachineAddressOptions['onWait'] = (reason) => void world.reasons.push(reason?.message)
    const observe = async () => world.facts
    const opened = openMachineAddress(config, { onWait, observe, clock, log: silentLogger, ...options }, stop.signal)
    return { world, clock, stop, opened }
  }

  it('fleetd waits for the address that it has joined with, and says for which', async () => {
    const { world, clock, opened } = start(late, { reachesStore: async () => false })
    await clock.advance(60_000)
    expect(world.reasons).toEqual([expect.stringContaining(mesh)])
    world.facts = joinedAt(mesh)
    await clock.advance(1000)
    expect((await opened).current()).toMatchObject(everywhere(mesh))
    expect(world.reasons).toEqual([expect.any(String), undefined])
  })

  it('a stop ends the wait', async () => {
    const { stop, opened } = start(late)
    stop.abort(new Error('stopped'))
    await expect(opened).rejects.toThrow('stopped')
  })

  it('an agent that reaches the store without its address goes on, and publishes no other', async () =>
    expect((await start(late, { reachesStore: async () => true }).opened).current().publicIp).toBe(mesh))

  it('an agent behind NAT does not wait', async () => {
    const { world, opened } = start(behindNat)
    await opened
    expect(world.reasons).toEqual([])
  })

  it('a machine without an address takes one when it comes, and then stops looking', async () => {
    const { world, clock, opened } = start({ ...alone, routed: '' })
    const published: string[] = []
    const settled = (await opened).settle(({ publicIp }) => published.push(publicIp))
    await clock.advance(5000)
    world.facts = alone
    await clock.advance(60_000)
    await settled
    expect(published).toEqual([routed])
  })
})

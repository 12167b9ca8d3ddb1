import dnsPacket, { type Packet, type RecordType } from 'dns-packet'
import type { ZoneInstance } from '../src/zone.ts'

export const queryFor = (name: string, type: RecordType = 'A', more: Packet = {}): Buffer =>
  dnsPacket.encode({ id: 7, flags: dnsPacket.RECURSION_DESIRED, questions: [{ name, type }], ...more })

export const withEdns = (udpPayloadSize: number, ednsVersion = 0): Packet => ({
  additionals: [
    { type: 'OPT', name: '.', udpPayloadSize, ednsVersion, extendedRcode: 0, flags: 0, flag_do: false, options: [] },
  ],
})

const instance = (label: string, isReady: boolean, ...addresses: string[]): ZoneInstance => ({
  label,
  addresses,
  isReady,
  ports: [{ name: 'http', protocol: 'tcp', port: 8080 }],
})

export const longLabel = 'l'.repeat(63)

export const zone = {
  web: [instance('1', true, '10.0.0.1', 'fd00::1'), instance('2', false, '10.0.0.2'), instance('3', true, '10.0.0.1')],
  db: [instance('node1', false, '10.0.0.9')],
  gone: [],
  [longLabel]: Array.from({ length: 200 }, (_, index) =>
    instance(`${index}`, true, `10.1.0.${index}`, `fd00::1:${index}`),
  ),
}

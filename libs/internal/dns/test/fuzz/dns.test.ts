import { seededRandom, silentLogger, systemClock } from '@cluster/prelude'
import { fuzz } from '@cluster/testing/support/fuzz'
import dnsPacket from 'dns-packet'
import { expect } from 'vitest'
import { isResponseTo, readQuery, responseCodeOf } from '../../src/message.ts'
import { createResponder } from '../../src/responder.ts'
import type { Zone } from '../../src/zone.ts'
import { parseZoneFile } from '../../src/zone-file.ts'
import { longLabel, queryFor, withEdns, zone } from '../packets.ts'

let current: Zone = zone
const respond = createResponder({
  zone: () => ({ zone: current }),
  forwarder: { forward: async () => undefined, catchProbe: () => false, status: async () => [], close: () => {} },
  mayAsk: (client) => client === '127.0.0.1',
  clock: systemClock,
  random: seededRandom(1),
  log: silentLogger,
})

const forwarded = readQuery(queryFor('example.org'))
const ofZone = [queryFor('web.cluster.internal', 'AAAA'), queryFor('_http._tcp.web.cluster.internal', 'SRV')]

const senders = [
  ['127.0.0.1', 'udp'],
  ['127.0.0.1', 'tcp'],
  ['192.0.2.1', 'udp'],
] as const

/** Gives the response's code and flags. Throws unless the response is well-formed, fits, and would not be answered. */
function checkPacket(packet: Buffer): string {
  const reading = readQuery(packet)
  const sizeMax = reading.kind === 'query' && reading.query.edns !== undefined ? 8192 : 512
  const ways = senders.map(([client, transport]) => {
    const response = respond(packet, client, transport)
    if (!(response instanceof Buffer)) return 'ignored'
    const { id, type, flags, answers = [] } = dnsPacket.decode(response)
    expect([id, type, dnsPacket.decode.bytes]).toEqual([packet.readUInt16BE(), 'response', response.length])
    expect(response.length).toBeLessThanOrEqual(transport === 'udp' ? sizeMax : 0xffff)
    expect(respond(response, client, transport)).toBeUndefined()
    if (reading.kind === 'query') expect(isResponseTo(reading.query, packet.readUInt16BE(), response)).toBe(true)
    return `${responseCodeOf(response)} ${flags} ${answers[0]?.type}`
  })
  return ways.join()
}

/** Each input is read as a client's packet, as an upstream server's response, and as a zone file. */
fuzz(import.meta.url, {
  examples: [
    ...[
      ...ofZone,
      queryFor('2.WEB.cluster.internal', 'A', withEdns(1232)),
      queryFor(`_http._tcp.${longLabel}.cluster.internal`, 'SRV', withEdns(4096)),
      queryFor('cluster.internal', 'SOA'),
      queryFor('example.org', 'A', { type: 'response' }),
      queryFor('example.org', 'IXFR', { authorities: [{ type: 'CNAME', name: 'example.org', data: 'a.example.org' }] }),
    ].map((packet) => packet.toString('latin1')),
    JSON.stringify({ names: { web: zone.web } }),
  ],
  words: [
    '\xc0\x0c',
    '\xc0\x00',
    '\x00',
    '\x3f',
    '\xff\xff',
    '\x00\x29',
    '\x04_udp',
    '\x09__proto__',
    '.',
    '::',
    '%',
    'null',
  ],
  check: (text) => {
    const packet = Buffer.from(text, 'latin1')
    if (forwarded.kind === 'query') isResponseTo(forwarded.query, 7, packet)
    const parsed = parseZoneFile(text)
    current = parsed.ok ? parsed.value : zone
    return parsed.ok ? `zone ${ofZone.map(checkPacket)}` : checkPacket(packet)
  },
})

import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { endianness, tmpdir } from 'node:os'
import { join } from 'node:path'
import { seededRandom, silentLogger, silentMeter } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import dnsPacket, { type Packet, type RecordType } from 'dns-packet'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createForwarder } from '../src/forwarder.ts'
import { frame, readFrames } from '../src/framing.ts'
import {
  chooseUpstreams,
  type Endpoint,
  resolvConfPath,
  resolvedUplinkConfPath,
  statusName,
  upstreamConfPath,
} from '../src/host.ts'
import { findDirectRoute, followLocalClients } from '../src/machine.ts'
import {
  isResponseTo,
  readQuery,
  responseCodeOf,
  responseCodes,
  type Transport,
  writeResponse,
} from '../src/message.ts'
import { createResponder, pendingForwardsMax } from '../src/responder.ts'
import { idleTimeoutMs, type NameServerOptions, openNameServer } from '../src/server.ts'
import { followZoneFile, parseZoneFile, type ZoneState } from '../src/zone-file.ts'
import { longLabel, queryFor, withEdns, zone } from './packets.ts'

const { noError, formatError, serverFailure, nameError, notImplemented, refused } = responseCodes
const local = '127.0.0.1'

/** What an upstream server does with a query: answers with this code, nothing, or sends it back to us. */
type Behaviour = number | 'silent' | 'loop'

/** A responder in virtual time, with upstream servers by name. */
function createWorld(servers: Record<string, Behaviour> = {}, state: ZoneState = { zone }) {
  const clock = createManualClock()
  const asked: string[] = []
  const counted: unknown[] = []
  const forwarder = createForwarder({
    upstreams: () => Object.keys(servers).map((address) => ({ address, port: 53 })),
    async exchange({ address }, query, transport, signal) {
      const behaviour = servers[address]
      if (query.type === 'A') asked.push(address)
      await clock.sleep(1)
      if (behaviour === 'loop') return await respond(query.packet, local, transport)
      return typeof behaviour === 'number' ? writeResponse(query, behaviour) : void (await once(signal, 'abort'))
    },
    clock,
    log: silentLogger,
  })
  const mayAsk = (client: string) => client.startsWith('127.')
  const respond = createResponder({
    zone: () => state,
    forwarder,
    mayAsk,
    clock,
    random: seededRandom(1),
    log: silentLogger,
    meter: { ...silentMeter, counter: () => ({ add: (labels) => void counted.push(labels) }) },
  })
  /** The code of the response that has come within `ms`, and the servers that were asked for it. */
  async function forward(ms: number) {
    asked.length = 0
    let code: number | undefined
    void Promise.resolve(respond(queryFor('example.org'), local, 'udp')).then((response) => {
      code = response && responseCodeOf(response)
    })
    await clock.advance(ms)
    return [code, ...asked]
  }
  return { clock, respond, forward, counted }
}

it('counts each response by its source and code', async () => {
  const { respond, forward, counted } = createWorld({ a: noError })
  respond(queryFor('nothing.cluster.internal'), local, 'udp')
  respond(queryFor('example.org'), '10.9.9.9', 'udp')
  await forward(100)
  expect(counted).toEqual([
    { source: 'zone', rcode: 'NXDOMAIN' },
    { source: 'server', rcode: 'REFUSED' },
    { source: 'upstream', rcode: 'NOERROR' },
  ])
})

it('tells a computer on the same link no name of the cluster', () => {
  const { respond } = createWorld({})
  const answerTo = (client: string) => read(respond(queryFor('web.cluster.internal'), client, 'udp'))
  expect([answerTo(local).code, answerTo('10.9.9.9')]).toMatchObject([noError, { code: refused, answers: [] }])
})

const read = (response: unknown) => {
  if (!(response instanceof Buffer)) throw new Error('no response')
  const { answers = [], authorities = [], additionals = [], ...header } = dnsPacket.decode(response)
  const data = answers.map((record) => ('data' in record ? record.data : undefined))
  return { ...header, answers, authorities, additionals, data, code: responseCodeOf(response), size: response.length }
}

describe('a domain', () => {
  const ports = [{ name: 'http', protocol: 'tcp', port: 8080 }] as const
  const backend = { label: '1', name: 'web', addresses: ['10.0.0.1'], ports, isReady: true }
  const { respond } = createWorld({}, { zone: { ...zone, 'shop.example.org': [backend], 'idle.example.org': [] } })
  const ask = (name: string, type: RecordType) =>
    read(respond(queryFor(`${name}.site.cluster.internal`, type), local, 'udp'))

  it('leads to the names of its instances', () =>
    expect(ask('_http._tcp.Shop.example.org', 'SRV').data).toMatchObject([
      { target: '1.web.cluster.internal', port: 8080 },
    ]))

  it('is declared also while it has no instance', () =>
    expect([ask('_declared.idle.example.org', 'A').data, ask('_http._tcp.idle.example.org', 'SRV').data]).toEqual([
      ['127.0.0.1'],
      [],
    ]))

  it.each(['web', '1.web', 'web.cluster.internal', '10.0.0.1', 'a.shop.example.org', 'example.org', '__proto__'])(
    'is not %s',
    (host) =>
      expect([ask(`_http._tcp.${host}`, 'SRV').code, ask(`_declared.${host}`, 'A').code]).toEqual([
        nameError,
        nameError,
      ]),
  )
})

describe('answers', () => {
  const { respond } = createWorld()
  const ask = (name: string, type?: RecordType, more?: Packet, transport: Transport = 'udp') =>
    read(respond(queryFor(`${name}cluster.internal`, type, more), local, transport))

  it.each<[string, RecordType, readonly string[]]>([
    ['web.', 'A', ['10.0.0.1']],
    ['web.', 'AAAA', ['fd00::1']],
    ['2.web.', 'A', ['10.0.0.2']],
    ['node1.db.', 'A', ['10.0.0.9']],
    ['fleet-dns.', 'A', ['169.254.53.53']],
  ])('%scluster.internal has the %s records %j', (name, type, data) =>
    expect(ask(name, type)).toMatchObject({
      id: 7,
      code: noError,
      flag_aa: true,
      flag_ra: true,
      data,
      answers: [{ ttl: 1 }],
    }),
  )

  it.each<[string, RecordType, number]>([
    ['2.web.', 'AAAA', noError],
    ['web.', 'MX', noError],
    ['db.', 'A', noError],
    ['_http._tcp.db.', 'SRV', noError],
    ['_tcp.web.', 'A', noError],
    ['gone.', 'A', noError],
    ['_http._tcp.gone.', 'SRV', noError],
    ['', 'A', noError],
    ['absent.', 'A', nameError],
    ['constructor.', 'A', nameError],
    ['9.web.', 'A', nameError],
    ['_ftp._tcp.web.', 'SRV', nameError],
  ])('%scluster.internal has no %s record: code %i, with an SOA of 1 s', (name, type, code) =>
    expect(ask(name, type)).toMatchObject({
      code,
      answers: [],
      authorities: [{ type: 'SOA', ttl: 1, data: { minimum: 1 } }],
    }),
  )

  it('a service is no unknown name while its instances wait for their automatic ports', () => {
    const starting = { web: [{ label: '1', addresses: ['10.0.0.1'], ports: [], isReady: false }] }
    const response = createWorld({}, { zone: starting }).respond(
      queryFor('_http._tcp.web.cluster.internal', 'SRV'),
      local,
      'udp',
    )
    expect(Buffer.isBuffer(response) && responseCodeOf(response)).toBe(noError)
  })

  it('SRV names each ready instance, with its addresses', () => {
    const { data, additionals } = ask('_http._tcp.web.', 'SRV')
    const records = [1, 3].map((label) => ({
      priority: 0,
      weight: 1,
      port: 8080,
      target: `${label}.web.cluster.internal`,
    }))
    expect(new Set(data)).toEqual(new Set(records))
    expect(additionals.map(({ name, type }) => `${name[0]} ${type}`).sort()).toEqual(['1 A', '1 AAAA', '3 A'])
  })

  it('keeps the spelling of the question', () => {
    const name = 'wEb.cluster.internal'
    expect(ask('wEb.')).toMatchObject({ questions: [{ name }], answers: [{ name }] })
  })

  it.each(['A', 'AAAA'] as const)('12 shuffled %s records of the longest name fit into 512 bytes', (type) => {
    const [first, second] = [ask(`${longLabel}.`, type), ask(`${longLabel}.`, type)]
    expect([new Set(first.data).size, first.flag_tc, first.size <= 512]).toEqual([12, false, true])
    expect(second.data).not.toEqual(first.data)
  })

  it('a long SRV answer is truncated to the size that the client takes, and is whole over TCP', () => {
    const name = `_http._tcp.${longLabel}.`
    for (const size of [512, 1232, 8192]) {
      const response = ask(name, 'SRV', size === 512 ? {} : withEdns(size))
      expect([response.flag_tc, response.size <= size, response.size > size - 110]).toEqual([true, true, true])
    }
    expect(ask(name, 'SRV', {}, 'tcp')).toMatchObject({
      flag_tc: false,
      answers: { length: 200 },
      additionals: { length: 400 },
    })
  })

  it('an SRV answer loses additional records before it is truncated', () => {
    const web = zone[longLabel]?.slice(0, 8) ?? []
    const response = read(
      createWorld({}, { zone: { web } }).respond(queryFor('_http._tcp.web.cluster.internal', 'SRV'), local, 'udp'),
    )
    expect(response).toMatchObject({ flag_tc: false, answers: { length: 8 }, additionals: { length: 2 } })
    expect(new Set(response.answers.map((record) => 'ttl' in record && record.ttl))).toEqual(new Set([1]))
  })

  it.each([
    [100, 512],
    [65_000, 8192],
  ])('an EDNS size of %i counts as %i', (offered, limit) => {
    const { size } = ask(`_http._tcp.${longLabel}.`, 'SRV', withEdns(offered))
    expect(size).toBeLessThanOrEqual(limit)
    expect(size).toBeGreaterThan(limit - 110)
  })

  it('a UDP port of the zone file has an SRV record below _udp only', () => {
    const dns = [{ label: 'A', addresses: [], ports: [{ name: 'DNS', protocol: 'udp', port: 53 }], isReady: true }]
    const parsed = parseZoneFile(JSON.stringify({ names: { dns } }))
    const world = createWorld({}, parsed.ok ? { zone: parsed.value } : {})
    const lookUp = (protocol: string) =>
      read(world.respond(queryFor(`_dns._${protocol}.dns.cluster.internal`, 'SRV'), local, 'udp')).data
    expect(lookUp('udp')).toMatchObject([{ port: 53, target: 'a.dns.cluster.internal' }])
    expect(lookUp('tcp')).toEqual([])
  })

  it('its own name resolves without a zone', () =>
    expect(read(createWorld({}, {}).respond(queryFor('fleet-dns.cluster.internal'), local, 'udp')).code).toBe(noError))

  it('answers an unknown version of EDNS with BADVERS', () =>
    expect(ask('web.', 'A', withEdns(1232, 1))).toMatchObject({ answers: [], additionals: [{ extendedRcode: 1 }] }))

  it('without a zone, answers SERVFAIL instead of NXDOMAIN', () =>
    expect(read(createWorld({}, {}).respond(queryFor('web.cluster.internal'), local, 'udp')).code).toBe(serverFailure))

  const header = queryFor('a').subarray(0, 12)
  it.each([
    ['a short packet', Buffer.alloc(11), undefined],
    ['a response', queryFor('web.cluster.internal', 'A', { type: 'response' }), undefined],
    ['no question', header, formatError],
    ['a name that points to itself', Buffer.concat([header, Buffer.from([0xc0, 12, 0, 1, 0, 1])]), formatError],
    ['a cut question', queryFor('web.cluster.internal').subarray(0, -1), formatError],
    ['an update', queryFor('cluster.internal', 'SOA', { flags: 5 << 11 }), notImplemented],
    ['a zone transfer', queryFor('cluster.internal', 'AXFR'), refused],
    ['an incremental zone transfer', queryFor('cluster.internal', 'IXFR'), refused],
    ['a foreign name from another machine', queryFor('example.org'), refused],
    ['the status from another machine', queryFor(statusName, 'TXT'), refused],
  ])('%s is rejected', (_, packet, code) => {
    const response = respond(packet, '192.0.2.1', 'udp')
    expect(response && read(response).code).toBe(code)
  })
})

describe('forwarding', () => {
  it('believes the NXDOMAIN of the first server', async () =>
    expect(await createWorld({ a: nameError, b: noError }).forward(5000)).toEqual([nameError, 'a']))

  it('asks the next server at once after an error, and passes the last error on', async () => {
    expect(await createWorld({ a: refused, b: noError }).forward(10)).toEqual([noError, 'a', 'b'])
    expect(await createWorld({ a: serverFailure, b: refused }).forward(10)).toEqual([refused, 'a', 'b'])
  })

  it('asks a silent server last, until it answers again', async () => {
    const servers: Record<string, Behaviour> = { a: 'silent', b: noError }
    const { forward, clock } = createWorld(servers)
    expect(await forward(1100)).toEqual([noError, 'a', 'b'])
    await clock.advance(10_000)
    servers['a'] = noError
    expect([await forward(10), await forward(10)]).toEqual([
      [noError, 'b'],
      [noError, 'a'],
    ])
  })

  it('answers SERVFAIL before the client gives up, and at once without a server', async () => {
    expect(await createWorld({ a: 'silent' }).forward(4500)).toEqual([serverFailure, 'a'])
    expect(await createWorld().forward(1)).toEqual([serverFailure])
  })

  it('stops using a server that sends queries back, reports it, and uses it again when it is repaired', async () => {
    const servers: Record<string, Behaviour> = { a: 'loop', b: noError }
    const { forward, respond, clock } = createWorld(servers)
    expect(await forward(10)).toEqual([noError, 'a', 'b'])
    expect(await forward(10)).toEqual([noError, 'b'])
    const status = respond(queryFor(statusName, 'TXT'), local, 'udp')
    await clock.advance(10_000)
    expect(
      String(
        read(await status)
          .data.flat()
          .map(String)
          .join(''),
      ),
    ).toContain('{"address":"a","state":"loop"}')
    servers['a'] = noError
    await forward(10)
    expect(await forward(10)).toEqual([noError, 'a'])
  })

  it('finds a loop that begins later', async () => {
    const servers: Record<string, Behaviour> = { a: noError }
    const { forward } = createWorld(servers)
    await forward(10_000)
    servers['a'] = 'loop'
    await forward(1000)
    await forward(1000)
    expect(await forward(10)).toEqual([serverFailure])
  })

  it('one client that waits for too much holds up neither other clients nor names of the zone', async () => {
    const { respond } = createWorld({ a: 'silent' })
    for (let count = 0; count < pendingForwardsMax.perClient; count++) void respond(queryFor('a.org'), local, 'udp')
    expect(read(respond(queryFor('a.org'), local, 'udp')).code).toBe(serverFailure)
    expect(respond(queryFor('a.org'), '127.0.0.2', 'udp')).toBeInstanceOf(Promise)
    expect(read(respond(queryFor('web.cluster.internal'), local, 'udp')).data).toEqual(['10.0.0.1'])
  })

  it('at most 512 queries of a client and 2,048 in all wait, and each frees its place', async () => {
    const forwarder = {
      forward: async () => undefined,
      catchProbe: () => false,
      status: async () => [],
      close: () => undefined,
    }
    const ports = { clock: createManualClock(), random: seededRandom(1), log: silentLogger }
    const respond = createResponder({ ...ports, zone: () => ({}), forwarder, mayAsk: () => true })
    const query = queryFor('a.org')
    const flood = (client: string) =>
      Array.from({ length: 513 }, () => respond(query, client, 'udp')).filter((each) => each instanceof Promise)
    const waiting = ['a', 'b', 'c', 'd', 'e'].map(flood)
    expect(waiting.map(({ length }) => length)).toEqual([512, 512, 512, 512, 0])
    await Promise.all(waiting.flat())
    expect(flood('a')).toHaveLength(512)
  })

  it.each(['metadata.google.internal', 'internal', 'web.mycluster.internal', 'cluster.internal.example.org'])(
    '%s is not a name of the cluster',
    (name) => expect(createWorld().respond(queryFor(name), local, 'udp')).toBeInstanceOf(Promise),
  )

  it('gives a server a second before it asks the next, and four seconds in all', async () => {
    expect(await createWorld({ a: 'silent', b: noError }).forward(999)).toEqual([undefined, 'a'])
    expect(await createWorld({ a: 'silent' }).forward(3999)).toEqual([undefined, 'a'])
  })

  it('waits for a slow server although the next one has failed', async () =>
    expect(await createWorld({ a: 'silent', b: notImplemented }).forward(2000)).toEqual([undefined, 'a', 'b']))

  it('still asks a silent server if the others fail', async () => {
    const servers: Record<string, Behaviour> = { a: 'silent', b: refused }
    const { forward } = createWorld(servers)
    await forward(5000)
    servers['a'] = noError
    expect(await forward(10)).toEqual([noError, 'b', 'a'])
  })

  it.each([
    ['the query itself', queryFor('a.org')],
    ['an answer of another type', queryFor('a.org', 'AAAA', { type: 'response' })],
    ['a success without a question', queryFor('a.org', 'A', { type: 'response', questions: [] })],
  ])('does not take %s for the response', (_, packet) => {
    const reading = readQuery(queryFor('a.org'))
    expect(reading.kind !== 'query' || isResponseTo(reading.query, 7, packet)).toBe(false)
  })

  it.each([
    ['127.0.0.2', true],
    ['169.254.53.53', true],
    ['203.0.113.7', false],
    ['2001:db8::7', false],
  ])('%s is a local client: %s', (address, isLocal) =>
    expect(followLocalClients(createManualClock())(address)).toBe(isLocal),
  )

  it('reports the number of names and the problem of the zone', async () => {
    const { respond } = createWorld({}, { zone, problem: 'damaged' })
    const { data } = read(await respond(queryFor(statusName, 'TXT'), local, 'udp'))
    expect(JSON.parse(data.flat().join(''))).toEqual({ names: 4, zoneProblem: 'damaged', upstreams: [] })
  })

  const [ours, stub] = ['169.254.53.53', '127.0.0.53']
  it.each([
    ['the former servers', [ours], ['10.0.0.1', ours, '::1'], [], ['10.0.0.1', '::1']],
    ['those of a rewritten resolv.conf', ['10.0.0.2'], ['10.0.0.1'], [], ['10.0.0.2']],
    ['systemd-resolved, which knows the routes of other domains', [stub], [], ['10.0.0.3'], [stub]],
    ['not a systemd-resolved that asks us', [stub], [], [ours, '10.0.0.3'], ['10.0.0.3']],
    ['not a systemd-resolved that will find us in resolv.conf', [ours], [stub], ['10.0.0.3'], ['10.0.0.3']],
  ])('the upstream servers are %s', (_, current, former, uplinks, expected) => {
    const files = { [resolvConfPath]: current, [upstreamConfPath]: former, [resolvedUplinkConfPath]: uplinks }
    const texts = new Map(Object.entries(files).map(([path, all]) => [path, all.map((one) => `nameserver ${one}\n`)]))
    expect(chooseUpstreams((path) => `#nameserver 10.9.9.9\n${texts.get(path)?.join('')}`)).toEqual(expected)
  })

  it.skipIf(endianness() !== 'LE')('finds the device on which a client is', () => {
    const routes = `Iface\tDestination\tGateway\neth0\t00000000\t0100000A\t0003\t0\t0\t0\t00000000
      \ndocker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\neth0\t000511AC\t0100000A\t0003\t0\t0\t0\t00FFFFFF\n`
    const devices = ['172.17.0.2', '172.17.5.2', '192.0.2.1'].map((address) => findDirectRoute(routes, address))
    expect(devices).toEqual(['docker0', undefined, undefined])
  })
})

describe('the zone file', () => {
  it('is followed, and the last good one stays while it is damaged or missing', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'zone-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const [path, clock] = [join(folder, 'names.json'), createManualClock()]
    const current = followZoneFile(path, { clock, log: silentLogger })
    const after = async (text?: string) => {
      if (text === undefined) rmSync(path)
      else {
        writeFileSync(`${path}.new`, text)
        renameSync(`${path}.new`, path)
      }
      await clock.advance(5)
      return current()
    }
    expect(current()).toEqual({ problem: `${path}: ENOENT` })
    expect(await after('{"names":{"a":[]}}')).toEqual({ zone: { a: [] } })
    expect(await after('{"names":')).toEqual({ zone: { a: [] }, problem: `${path}: it is not JSON` })
    expect(await after()).toEqual({ zone: { a: [] }, problem: `${path}: ENOENT` })
    expect(await after('{"names":{"b":[]}}')).toEqual({ zone: { b: [] } })
  })

  it.each(['{}', 'null', '{"names":[]}'])('%s is damaged, not empty', (text) =>
    expect(parseZoneFile(text).ok).toBe(false),
  )

  it('loses only the parts that DNS cannot carry', () => {
    const bad = { label: '4', addresses: ['host', '10.0.0.4'], ports: [{ name: 'a', protocol: 'tcp', port: 1e6 }] }
    const parsed = parseZoneFile(JSON.stringify({ names: { 'a..b': [], web: [...zone.web, bad, { label: '' }] } }))
    const kept = { label: '4', addresses: ['10.0.0.4'], ports: [], isReady: false }
    expect(parsed).toEqual({ ok: true, value: { web: [...zone.web, kept] } })
  })
})

describe('on sockets', () => {
  async function open(options: Partial<NameServerOptions> = {}) {
    const clock = createManualClock()
    const server = await openNameServer({
      listen: { address: local, port: 0 },
      zone: () => ({ zone }),
      clock,
      ...options,
    })
    onTestFinished(server.close)
    return { ...server, clock }
  }
  async function openUdp() {
    const socket = createSocket('udp4')
    await once(socket.bind(0, local), 'listening')
    onTestFinished(() => void socket.close())
    return socket
  }
  const connectTo = ({ port }: Endpoint, localAddress = local) => connect({ host: local, port, localAddress })

  it('forwards a query unchanged but for its ID, and ignores responses with another ID or question', async () => {
    const [client, upstream] = [await openUdp(), await openUdp()]
    const ids = new Set<number>()
    const query = queryFor('ExAmple.org', 'A', withEdns(1232))
    const answerWith = (id: number, name: string, data: string) =>
      queryFor(name, 'A', { id, type: 'response', answers: [{ type: 'A', name, data }] })
    upstream.on('message', (packet, { port }) => {
      if (!packet.subarray(2).equals(query.subarray(2))) return
      const id = packet.readUInt16BE()
      ids.add(id)
      upstream.send(answerWith(id ^ 1, 'example.org', '6.6.6.6'), port, local)
      upstream.send(answerWith(id, 'example.com', '6.6.6.6'), port, local)
      upstream.send(answerWith(id, 'example.org', '192.0.2.8'), port, local)
    })
    const { port } = await open({ upstreams: () => [upstream.address()] })
    for (let count = 0; count < 4; count++) {
      client.send('junk', port, local)
      client.send(query, port, local)
      expect((await once(client, 'message'))[0]).toEqual(answerWith(7, 'example.org', '192.0.2.8'))
    }
    expect(ids.size).toBeGreaterThan(1)
  })

  it('answers queries that arrive in pieces over TCP, and forwards them past a closed port', async () => {
    const upstream = await open({ mayAsk: () => false })
    const socket = connectTo(await open({ upstreams: () => [{ address: '127.0.0.9', port: upstream.port }, upstream] }))
    const bytes = Buffer.concat([queryFor('web.cluster.internal'), queryFor('example.org')].map(frame))
    socket.write(bytes.subarray(0, 1), () => socket.end(bytes.subarray(1)))
    const codes = []
    for await (const response of readFrames(socket)) codes.push(responseCodeOf(response))
    expect(codes).toEqual([noError, refused])
  })

  it('limits the connections of one client, and closes idle ones', async () => {
    const server = await open()
    const ask = async (localAddress?: string) => {
      const socket = connectTo(server, localAddress)
      socket.write(frame(queryFor('web.cluster.internal')))
      await once(socket, 'data')
      return socket
    }
    const held = await Promise.all(Array.from({ length: 128 }, () => ask()))
    await once(connectTo(server).resume(), 'close')
    held.push(await ask('127.0.0.2'))
    await Promise.all([...held.map((socket) => once(socket, 'close')), server.clock.advance(idleTimeoutMs)])
    ;(await ask()).destroy()
  })

  it('keeps a connection for 10 s after each query, and sends a long answer whole', async () => {
    const server = await open()
    const socket = connectTo(server)
    const query = frame(queryFor(`_http._tcp.${longLabel}.cluster.internal`, 'SRV'))
    const counts: number[] = []
    socket.write(query)
    for await (const response of readFrames(socket)) {
      const isLast = counts.push(read(response).answers.length) === 3
      await server.clock.advance(isLast ? 10_000 : 9999)
      if (!isLast) socket.write(query)
    }
    expect(counts).toEqual([200, 200, 200])
  })

  it('forwards a query over TCP if it has come over TCP', async () => {
    const upstream = createServer((socket) =>
      socket
        .on('error', () => undefined)
        .once('data', (bytes: Buffer) =>
          socket.end(frame(queryFor('a.org', 'A', { id: bytes.readUInt16BE(2), type: 'response' }))),
        ),
    )
    await once(upstream.listen(0, local), 'listening')
    onTestFinished(() => void upstream.close())
    const address = upstream.address()
    const socket = connectTo(
      await open({ upstreams: () => (address === null || typeof address === 'string' ? [] : [address]) }),
    )
    const codes = []
    for await (const response of readFrames(socket.end(frame(queryFor('a.org'))))) codes.push(responseCodeOf(response))
    expect(codes).toEqual([noError])
  })

  it('names the port if it is taken', async () => {
    const { port } = await open()
    await expect(open({ listen: { address: local, port } })).rejects.toMatchObject({ code: 'dns/listen' })
  })
})

it('an instance that is not ready is in no address record and no SRV record, of any port', () => {
  const ports = [
    { name: 'http', protocol: 'tcp', port: 80 },
    { name: 'admin', protocol: 'tcp', port: 81 },
  ] as const
  const web = [1, 2].map((at) => ({
    label: `${at}`,
    addresses: [`10.0.0.${at}`, `fd00::${at}`],
    ports,
    isReady: at === 2,
  }))
  const { respond } = createWorld({}, { zone: { web } })
  const ask = (name: string, type: RecordType) =>
    read(respond(queryFor(`${name}.cluster.internal`, type), local, 'udp')).data
  expect([ask('web', 'A'), ask('web', 'AAAA'), ask('1.web', 'AAAA')]).toEqual([['10.0.0.2'], ['fd00::2'], ['fd00::1']])
  for (const { name, port } of ports)
    expect(ask(`_${name}._tcp.web`, 'SRV')).toMatchObject([{ port, target: '2.web.cluster.internal' }])
})

it('a zone file loses every kind of port and address that DNS cannot carry', () => {
  const good = { name: 'a', protocol: 'tcp', port: 65_535 }
  const changes = [{ port: 0 }, { port: 1.5 }, { port: '80' }, { port: 65_536 }, { protocol: 'sctp' }, { name: 'a.b' }]
  const ports = [...changes, { name: 'a'.repeat(64) }, {}].map((change) => ({ ...good, ...change }))
  const web = [{ label: '1', addresses: ['fe80::1%eth0', 'fd00::1'], ports, isReady: 'false' }]
  expect(parseZoneFile(JSON.stringify({ names: { web } }))).toEqual({
    ok: true,
    value: { web: [{ label: '1', addresses: ['fd00::1'], ports: [good], isReady: false }] },
  })
})

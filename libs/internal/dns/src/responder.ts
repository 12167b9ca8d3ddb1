/** Decides what happens to a packet: it is answered from the zone, forwarded, refused or ignored. */
import { type Clock, createLogLimiter, type Logger, type Meter, type Random, silentMeter } from '@cluster/prelude'
import { answerQuery, isClusterQuery } from './answer.ts'
import type { Forwarder } from './forwarder.ts'
import { type NameServerStatus, statusName } from './host.ts'
import {
  encodeAnswer,
  type Query,
  readQuery,
  responseCodeOf,
  responseCodes,
  type Transport,
  writeResponse,
} from './message.ts'
import { createQuota } from './quota.ts'
import type { ZoneState } from './zone-file.ts'

/** Gives the response to a packet from the address `client`, or undefined to send none. Never throws. */
export type Responder = (packet: Buffer, client: string, transport: Transport) => Buffer | Promise<Buffer> | undefined

export type ResponderOptions = {
  readonly zone: () => ZoneState
  readonly forwarder: Forwarder
  readonly mayAsk: (client: string) => boolean
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly meter?: Meter | undefined
}

/** Each pending query has a socket. All programs of the machine are one client; each container is another. */
export const pendingForwardsMax = { total: 2048, perClient: 512 }

const codeNames = ['NOERROR', 'FORMERR', 'SERVFAIL', 'NXDOMAIN', 'NOTIMP', 'REFUSED']

export function createResponder(options: ResponderOptions): Responder {
  const { zone, forwarder, mayAsk, clock, random, log, meter = silentMeter } = options
  const responses = meter.counter('fleet_dns_responses_total', 'Responses, by who decided them and by their code', [
    'source',
    'rcode',
  ])
  const count = (source: 'zone' | 'upstream' | 'server', response: Buffer): Buffer => {
    responses.add({ source, rcode: codeNames[responseCodeOf(response)] ?? 'other' })
    return response
  }
  const pending = createQuota(pendingForwardsMax)
  const limiter = createLogLimiter(clock)

  function reject(query: Query, code: number, message: string, client: string): Buffer {
    limiter.add(message, (fields) => log.warn(message, fields), { client })
    limiter.flush()
    return count('server', writeResponse(query, code))
  }

  async function forward(query: Query, transport: Transport): Promise<Buffer> {
    const response = await forwarder.forward(query, transport)
    return count('upstream', response ?? writeResponse(query, responseCodes.serverFailure))
  }

  async function reportStatus(query: Query): Promise<Buffer> {
    const upstreams = await forwarder.status()
    const { zone: names, problem } = zone()
    const status: NameServerStatus = { names: names && Object.keys(names).length, zoneProblem: problem, upstreams }
    // A string of a TXT record holds 255 bytes.
    const data = JSON.stringify(status).match(/.{1,80}/g) ?? []
    return writeResponse(query, responseCodes.noError, { answers: [encodeAnswer({ type: 'TXT', name: '.', data })] })
  }

  return (packet, client, transport) => {
    const reading = readQuery(packet)
    if (reading.kind === 'invalid') return reading.response && count('server', reading.response)
    const { query } = reading
    if (query.type === 'AXFR' || query.type === 'IXFR')
      return count('server', writeResponse(query, responseCodes.refused))
    const isStatus = query.type === 'TXT' && query.labels.join('.') === statusName
    // A probe that has looped comes back from an upstream server, which may be on another machine.
    if (forwarder.catchProbe(query)) return writeResponse(query, responseCodes.nameError)
    if (!mayAsk(client))
      return reject(query, responseCodes.refused, 'query refused: not from this machine or its containers', client)
    if (!isStatus && isClusterQuery(query)) return count('zone', answerQuery(zone().zone, query, transport, random))
    if (!pending.acquire(client))
      return reject(
        query,
        responseCodes.serverFailure,
        'query failed: too many are waiting for upstream servers',
        client,
      )
    return (isStatus ? reportStatus(query) : forward(query, transport)).finally(() => pending.release(client))
  }
}

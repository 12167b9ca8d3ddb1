/** The joining machine's side of `POST /join/check`, `/join/preview` and `/join`. */

import {
  createHttpClient,
  fetchServerCertificates,
  isIpAddress,
  probeTcpPort,
  readText,
  urlHostname,
} from '@cluster/http'
import { readCertificate } from '@cluster/pki'
import { describeError, hasCause, isClusterError } from '@cluster/prelude'
import * as v from 'valibot'
import { TrustError } from './errors.ts'
import {
  checkPath,
  checkResponseSchema,
  type JoinCheck,
  type JoinMember,
  type JoinPreview,
  type JoinRequest,
  type JoinResponse,
  joinPath,
  joinResponseSchema,
  keyRefusedStatus,
  previewPath,
  previewResponseSchema,
} from './join-protocol.ts'
import { siblingUrl } from './member-ports.ts'
import { parseRecord } from './records.ts'
import type { JoinToken } from './token.ts'

const natHint =
  'machines must reach the members at their own addresses; across NAT, that needs a mesh such as WireGuard'

/** A busy machine can take seconds for the handshake and for the write to its disk. */
const timeoutMs = 20_000

/** A member's join endpoint, the CAs of which it must present one, and the secret of a token if there is one. */
export type JoinTarget = Pick<JoinToken, 'url' | 'fingerprints'> & {
  readonly secret?: string | undefined
  /** The source address, for which the certificate is issued. By default the kernel chooses it. */
  readonly localAddress?: string | undefined
}

/**
 * Exchanges a token and a certificate request for the machine's credentials. The secret is sent only to a server whose
 * certificate was issued by a CA that the token names.
 *
 * @throws `trust/join-failed`; `trust/not-listening`; `trust/not-ready`; `trust/refused`; `trust/key-refused` if a request
 *   with a new key may succeed
 */
export const joinCluster = (target: JoinTarget, request: Omit<JoinRequest, 'secret'>): Promise<JoinResponse> =>
  post(target, joinPath, request, joinResponseSchema)

/**
 * Asks what `joinCluster` would give. The member uses no token and issues nothing.
 *
 * @throws the errors with which `joinCluster` would fail
 */
export async function previewJoin(target: JoinTarget, request: Omit<JoinRequest, 'secret'>): Promise<JoinPreview> {
  const reply = await send(target, previewPath, request)
  return readReply(target, reply, previewResponseSchema)
}

/**
 * Checks the network between this machine and every member that is up, without using up the token. The members' ports are
 * dialled from here, and each member dials `ports`, on which the caller must listen.
 *
 * @param daemonPorts those of `ports` on which this machine's fleetd listens instead. A fleetd that fails to start closes
 *   them at any moment, so a refused connection there is no sign of a firewall
 * @throws `trust/join-failed`, which names each blocked port and its direction; `trust/refused`
 */
export async function checkJoinNetwork(
  target: JoinTarget,
  ports: readonly number[],
  daemonPorts: readonly number[] = [],
): Promise<JoinCheck> {
  const first = await post(target, checkPath, { ports }, checkResponseSchema)
  const { address } = first
  const checkMember = async ({ peerUrl, clientUrl }: JoinMember): Promise<readonly string[]> => {
    const [host, url] = [urlHostname(peerUrl), siblingUrl(peerUrl, 'peer', 'join')]
    const needed = [...(clientUrl === undefined ? [] : [clientUrl]), ...(ports.length > 0 ? [peerUrl] : [])]
    const outgoing = needed.map(async (one) => {
      const { port } = new URL(one)
      const reason = await probeTcpPort(urlHostname(one), Number(port), { localAddress: target.localAddress })
      return reason === undefined ? [] : [`this machine cannot connect to port ${port} of ${host} (${reason})`]
    })
    // The machine needs only one join endpoint. A member whose endpoint does not answer cannot call back.
    const asked = () => post({ ...target, url }, checkPath, { ports }, checkResponseSchema).catch(() => undefined)
    const answer = url === target.url ? first : ports.length === 0 ? undefined : await asked()
    const incoming = (answer?.blocked ?? [])
      .filter(({ port, reason }) => reason !== 'ECONNREFUSED' || !daemonPorts.includes(port))
      .map(({ port, reason }) => `${host} cannot connect to port ${port} of ${address} (${reason})`)
    return [...incoming, ...(await Promise.all(outgoing)).flat()]
  }
  const others = first.members.filter(
    ({ isUp, peerUrl }) => isUp && !(urlHostname(peerUrl) === address && ports.includes(Number(new URL(peerUrl).port))),
  )
  const faults = (await Promise.all(others.map(checkMember))).flat()
  if (faults.length === 0) return first
  throw failure(
    faults.join('\n'),
    'nothing was changed; open these TCP ports in the firewall, and paste the line again',
  )
}

/** The address from which this machine reaches the cluster, and the members. @throws `trust/join-failed`, `trust/refused` */
export const askJoinEndpoint = (target: JoinTarget): Promise<JoinCheck> =>
  post(target, checkPath, { ports: [] }, checkResponseSchema)

const post = async <Value>(target: JoinTarget, path: string, request: object, schema: Schema<Value>) =>
  readReply(target, await send(target, path, request), schema)

type Schema<Value> = v.GenericSchema<unknown, Value>
type Reply = { readonly status: number; readonly text: string }

async function send(target: JoinTarget, path: string, request: object): Promise<Reply> {
  const { url } = target
  return await exchange(target, path, request).catch((cause: unknown) => {
    if (!isClusterError(cause) || !cause.code.startsWith('http/')) throw cause
    if (hasCause(cause, 'CERT_HAS_EXPIRED', 'CERT_NOT_YET_VALID'))
      throw failure(
        `${url} cannot be reached: ${cause.message}`,
        `check the clock of this machine, which says ${new Date().toISOString()}: timedatectl set-ntp true`,
      )
    if (cause.code === 'http/tls') throw failure(describeError(cause).join('; '), 'make a token on another member')
    throw new TrustError(
      hasCause(cause, 'ECONNREFUSED') ? 'trust/not-listening' : 'trust/join-failed',
      `${url} cannot be reached: ${cause.message}`,
      {
        hint: `check that fleetd runs there, and that a firewall lets TCP port ${new URL(url).port} through; or make a token on another member. Note that ${natHint}`,
      },
    )
  })
}

/** A fleetd that has not started answers in the format of its API. */
const apiErrorSchema = v.object({ error: v.object({ message: v.string() }) })

function readReply<Value>({ url }: JoinTarget, { status, text }: Reply, schema: Schema<Value>): Value {
  if (status === 503) {
    const [reason = ''] = (parseRecord(apiErrorSchema, text)?.error.message ?? text).trim().split('\n')
    const hint = 'try again when "fleetctl status" works on that member'
    throw new TrustError('trust/not-ready', `${url} is not ready: ${reason}`, { hint })
  }
  if (status >= 300) {
    const [reason = '', ...hints] = text.trim().split('\n')
    const code =
      status === keyRefusedStatus ? 'trust/key-refused' : status === 403 ? 'trust/refused' : 'trust/join-failed'
    throw new TrustError(code, `${url} refuses (HTTP ${status}): ${reason}`, { hint: hints.join('; ') || undefined })
  }
  const response = parseRecord(schema, text)
  if (response === undefined)
    throw failure(`${url} gives an answer that cannot be read`, 'install the same version on both machines')
  return response
}

async function exchange({ url, fingerprints, secret, localAddress }: JoinTarget, path: string, request: object) {
  const presented = (await fetchServerCertificates(url)).map((one) => readCertificate(one))
  const root = presented.find((one) => fingerprints.includes(one.fingerprint))
  if (root === undefined && secret === undefined)
    throw failure(
      `the server at ${url} has no CA that this machine trusts`,
      'paste the output of "fleetctl token create" here',
    )
  if (root === undefined)
    throw failure(
      `the server at ${url} is not the cluster of this token, or the token is from before "cluster rotate-ca"`,
      'nothing was sent; make a new token',
    )
  const own = presented[0]?.extensions.subjectAltName.map(({ value }) => value) ?? []
  if (isIpAddress(urlHostname(url)) && !own.includes(urlHostname(url)))
    throw failure(
      `${url} leads to the member at ${own.join(', ')}, whose certificate is only for that address`,
      natHint,
    )
  await using client = createHttpClient({ tls: { ca: root.pem } })
  const { status, body } = await client.fetch({
    url: `${url}${path}`,
    method: 'POST',
    headers: [['Content-Type', 'application/json']],
    body: JSON.stringify({ ...request, secret }),
    localAddress,
    timeToHeadersMs: timeoutMs,
  })
  return { status, text: await readText(body, { sizeBytesMax: 4 * 1024 * 1024 }) }
}

const failure = (message: string, hint?: string): TrustError => new TrustError('trust/join-failed', message, { hint })

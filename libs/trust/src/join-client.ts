/** The joining machine's side of `POST /join`. */

import { createHttpClient, fetchServerCertificates, readText } from '@cluster/http'
import { readCertificate } from '@cluster/pki'
import * as v from 'valibot'
import { TrustError } from './errors.ts'
import { type JoinRequest, type JoinResponse, joinPath, joinResponseSchema } from './join-protocol.ts'
import type { JoinToken } from './token.ts'

/** A busy machine can take seconds for the handshake and for the write to its disk. */
const timeoutMs = 15_000

/**
 * Exchanges a token and a certificate request for the machine's credentials. The token's secret is sent only to a server whose
 * certificate was issued by the CA that the token names.
 *
 * @param localAddress the source address, for which the certificate is issued; by default the kernel chooses it
 * @throws `trust/join-failed`, HttpError
 */
export async function joinCluster(
  { url, fingerprint, secret }: JoinToken,
  { machine, request }: Omit<JoinRequest, 'secret'>,
  localAddress?: string,
): Promise<JoinResponse> {
  const presented = (await fetchServerCertificates(url)).map((one) => readCertificate(one))
  const root = presented.find((one) => one.fingerprint === fingerprint)
  if (root === undefined)
    throw failure(`whoever answers at ${url} is not the cluster of this token`, 'nothing was sent; make a new token')
  await using client = createHttpClient({ tls: { ca: root.pem } })
  const { status, body } = await client.fetch({
    url: `${url}${joinPath}`,
    method: 'POST',
    headers: [['Content-Type', 'application/json']],
    body: JSON.stringify({ machine, request, secret } satisfies JoinRequest),
    localAddress,
    timeToHeadersMs: timeoutMs,
  })
  const text = await readText(body, { sizeBytesMax: 1024 * 1024 })
  if (status >= 300) {
    const [reason = '', ...hints] = text.trim().split('\n')
    throw failure(`${new URL(url).origin} refuses (HTTP ${status}): ${reason}`, hints.join('; ') || undefined)
  }
  const response = v.safeParse(v.pipe(v.string(), v.parseJson(), joinResponseSchema), text)
  if (!response.success) throw failure(`${url} gives an answer without a certificate`)
  return response.output
}

const failure = (message: string, hint?: string): TrustError => new TrustError('trust/join-failed', message, { hint })

/**
 * From a token to a certificate, and to a place in the store. Nothing is sent before the other side has shown the authority
 * that the token names.
 */

import { type ClientTls, createHttpClient, fetchServerCertificates, type HttpClient, readText } from '@cluster/http'
import { createV2Api, type V2Api } from '@cluster/kv-client'
import { type JoinToken, readCertificate } from '@cluster/pki'
import { systemRandom } from '@cluster/prelude/system'
import { SettingsError } from '../print/failure.ts'

/** A store without a majority does not answer; a busy one needs seconds for a handshake and a write to its disk. */
const patienceMs = 15_000

export type Joined = {
  readonly certificate: string
  /** Two while the cluster replaces its authority. */
  readonly authorities: string
  readonly revoked: string
  /** Of this machine, as the others see it. */
  readonly address: string
  readonly store: string
}

/**
 * @param from which address of this machine the others will use; undefined: the one that it asks from by itself
 * @throws SettingsError, HttpError
 */
export async function askToJoin(
  { url, fingerprint, secret }: JoinToken,
  asked: { readonly machine: string; readonly request: string },
  from?: string,
): Promise<Joined> {
  const shown = (await fetchServerCertificates(url)).map((one) => readCertificate(one))
  const root = shown.find((one) => one.fingerprint === fingerprint)
  if (root === undefined)
    throw refusal(`whoever answers at ${url} is not the cluster of this token`, 'nothing was sent; make a new token')
  await using client = createHttpClient({ tls: { ca: root.pem } })
  const answer = await ask(client, `${url}/join`, { ...asked, secret }, from)
  const [certificate, revoked, address] = ['certificate', 'revoked', 'address'].map((name) => textIn(answer, name))
  const [store] = listIn(answer, 'store')
  if (!certificate || !revoked || !address || !store) throw refusal(`${url} gives an answer without a certificate`)
  return { certificate, revoked, address, store, authorities: textIn(answer, 'authorities') || root.pem }
}

export type StoreMembers = { readonly peerUrls: readonly string[]; readonly clientUrls: readonly string[] }

/** Those that keep the store; with `peerUrl`, this machine is one of them from now on. @throws V2ApiError */
export async function storeMembers(store: string, tls: ClientTls, peerUrl?: string): Promise<StoreMembers> {
  await using api = apiOf(store, tls)
  const all = await api.members.list()
  const peerUrls = all.flatMap((member) => member.peerUrls)
  const clientUrls = all.flatMap((member) => member.clientUrls)
  if (peerUrl === undefined || peerUrls.includes(peerUrl)) return { peerUrls, clientUrls }
  await api.members.add([peerUrl])
  return { peerUrls: [...peerUrls, peerUrl], clientUrls }
}

/** Takes a machine out of those that keep the store. It may be none of them. @throws V2ApiError */
export async function removeFromStore(store: string, tls: ClientTls, machine: string): Promise<void> {
  await using api = apiOf(store, tls)
  const member = (await api.members.list()).find(({ name }) => name === machine)
  if (member !== undefined) await api.members.remove(member.id)
}

const apiOf = (store: string, tls: ClientTls): V2Api =>
  createV2Api({ endpoints: [store], tls, requestTimeoutMs: patienceMs, random: systemRandom })

/** What the cluster says to a request to join. */
async function ask(client: HttpClient, url: string, request: object, localAddress?: string): Promise<unknown> {
  const { status, body } = await client.fetch({
    url,
    method: 'POST',
    headers: [['Content-Type', 'application/json']],
    body: JSON.stringify(request),
    localAddress,
    timeToHeadersMs: patienceMs,
  })
  const text = await readText(body, { sizeBytesMax: 1024 * 1024 })
  if (status < 300) return JSON.parse(text)
  const [why = '', ...more] = text.trim().split('\n')
  throw refusal(`${new URL(url).origin} refuses (HTTP ${status}): ${why}`, more.join('; ') || undefined)
}

const refusal = (message: string, hint?: string): SettingsError =>
  new SettingsError('fleetctl/invalid-settings', message, hint === undefined ? {} : { hint })

const fieldIn = (value: unknown, name: string): unknown =>
  typeof value === 'object' && value !== null ? Object.entries(value).find(([key]) => key === name)?.[1] : undefined
const textIn = (value: unknown, name: string): string => {
  const field = fieldIn(value, name)
  return typeof field === 'string' ? field : ''
}
const listIn = (value: unknown, name: string): readonly string[] => {
  const field = fieldIn(value, name)
  return Array.isArray(field) ? field.filter((one) => typeof one === 'string') : []
}

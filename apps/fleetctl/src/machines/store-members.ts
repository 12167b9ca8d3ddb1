/** Adds a joining machine to the members of the store, or removes a revoked one. */
import type { ClientTls } from '@cluster/http'
import { createV2Api, type V2Api } from '@cluster/kv-client'
import { systemRandom } from '@cluster/prelude/system'

/** A store without a majority does not answer; a busy one needs seconds for a handshake and a write to its disk. */
const timeoutMs = 15_000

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
  createV2Api({ endpoints: [store], tls, requestTimeoutMs: timeoutMs, random: systemRandom })

/** Adds a joining machine to the members of the store, or removes a revoked one. */
import type { ClientTls } from '@cluster/http'
import { createV2Api, type V2Api } from '@cluster/kv-client'
import { systemRandom } from '@cluster/prelude/system'

/**
 * A long request timeout, because a busy store needs seconds for a TLS handshake and an fsync. A store without a quorum
 * never answers.
 */
const timeoutMs = 15_000

export type StoreMemberUrls = { readonly peerUrls: readonly string[]; readonly clientUrls: readonly string[] }

/** Lists the store's members. With `peerUrl`, first adds this machine as a member. @throws V2ApiError */
export async function joinAndListMembers(store: string, tls: ClientTls, peerUrl?: string): Promise<StoreMemberUrls> {
  await using api = apiOf(store, tls)
  const all = await api.members.list()
  const peerUrls = all.flatMap((member) => member.peerUrls)
  const clientUrls = all.flatMap((member) => member.clientUrls)
  if (peerUrl === undefined || peerUrls.includes(peerUrl)) return { peerUrls, clientUrls }
  await api.members.add([peerUrl])
  return { peerUrls: [...peerUrls, peerUrl], clientUrls }
}

/** Removes the machine's store member, if it has one. @throws V2ApiError */
export async function removeMachineFromStore(store: string, tls: ClientTls, machine: string): Promise<void> {
  await using api = apiOf(store, tls)
  const member = (await api.members.list()).find(({ name }) => name === machine)
  if (member !== undefined) await api.members.remove(member.id)
}

const apiOf = (store: string, tls: ClientTls): V2Api =>
  createV2Api({ endpoints: [store], tls, requestTimeoutMs: timeoutMs, random: systemRandom })

/** `store`: which machines keep the store together, and changes of that. An addition to fleet's API. */
import { encodeStore, type FleetStoreMember } from '@cluster/fleet-api'
import { type HttpRequest, type HttpResponse, hostOf, readText } from '@cluster/http'
import { onlyAgent } from './access.ts'
import { bareAnswer, errorAnswer, jsonAnswer } from './answers.ts'
import type { ApiContext } from './context.ts'
import { fieldOf, readFirstJson } from './read-json.ts'

const noMembers = (): HttpResponse =>
  errorAnswer(404, 'this store has no members to show: fleetd has to keep it, with "peers" in its fleet.conf')

export async function storeState({ store, agent }: ApiContext): Promise<HttpResponse> {
  if (agent !== undefined) return errorAnswer(404, onlyAgent)
  if (store === undefined) return noMembers()
  const members = await store.list()
  return jsonAnswer(encodeStore({ mayFail: spareOf(members), members }))
}

/** The body is `{"peerURL":"https://10.0.0.12:2380"}`. */
export async function addStoreMember({ store, registry }: ApiContext, request: HttpRequest): Promise<HttpResponse> {
  if (store === undefined) return noMembers()
  const json = readFirstJson(await readText(request.body, { sizeBytesMax: 64 * 1024 }))
  const peerUrl = json.ok && typeof json.value === 'object' && json.value !== null ? fieldOf(json.value, 'peerURL') : ''
  if (typeof peerUrl !== 'string' || !/^https?:\/\/[^/]+:\d+$/.test(peerUrl) || !URL.canParse(peerUrl))
    return errorAnswer(400, 'expect an object with a text such as https://10.0.0.12:2380 under "peerURL"')
  const members = await store.list()
  if (members.some(({ peerUrls }) => peerUrls.includes(peerUrl)))
    return errorAnswer(409, `${peerUrl} keeps the store already`)
  if (spareOf(members) < 0) return errorAnswer(409, withoutMajority(members))
  const { machines } = await registry.readView(request.signal)
  const there = [...machines.values()].filter(({ publicIp }) => publicIp === hostOf(peerUrl))
  if (there.length > 0 && there.every(({ isAgent }) => isAgent)) {
    const remedy = 'paste the line of "fleetctl token create --store" there, which adds it'
    return errorAnswer(409, `${hostOf(peerUrl)} has the certificate of an agent: ${remedy}`)
  }
  await store.add(peerUrl)
  return bareAnswer(204)
}

export async function removeStoreMember({ store }: ApiContext, _: HttpRequest, id: string): Promise<HttpResponse> {
  if (store === undefined) return noMembers()
  const members = await store.list()
  if (!members.some((member) => member.id === id)) return errorAnswer(404, `the store has no member ${id}`)
  const others = members.filter((member) => member.id !== id)
  if (!others.some(({ votes }) => votes))
    return errorAnswer(409, 'no other member has the data: add one first, by "fleetctl store add MACHINE"')
  if (spareOf(members) < 0) return errorAnswer(409, withoutMajority(members))
  if (spareOf(others) < 0) {
    const away = namesOf(others.filter((member) => member.votes && !answers(member)))
    return errorAnswer(409, `the others would be no majority, because ${away} is away: start or remove that one first`)
  }
  await store.remove(id)
  return bareAnswer(204)
}

const answers = ({ behind }: FleetStoreMember): boolean => behind !== undefined

/** How many of those that answer are more than a majority needs. */
function spareOf(members: readonly FleetStoreMember[]): number {
  const voters = members.filter(({ votes }) => votes)
  return voters.filter(answers).length - Math.floor(voters.length / 2) - 1
}

const withoutMajority = (members: readonly FleetStoreMember[]): string => {
  const away = namesOf(members.filter((member) => member.votes && !answers(member)))
  return `the store takes no changes, because most of its members are away: start ${away}`
}

const namesOf = (members: readonly FleetStoreMember[]): string =>
  members.map(({ id, name, peerUrls }) => peerUrls[0] ?? (name || id)).join(', ')

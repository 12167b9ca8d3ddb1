/**
 * The store's membership for fleet's API. The list comes from the store, and each member is asked for its own state.
 */
import { FleetError, type StoreMembers } from '@cluster/fleet'
import type { HttpClient } from '@cluster/http'
import { type EmbeddedMembers, readMemberStates } from '@cluster/kv-server'

export const createStoreMembers = (members: EmbeddedMembers, client: HttpClient): StoreMembers => ({
  async list() {
    const listed = await members.list()
    const states = await readMemberStates(listed, client)
    if (states.some(({ behind }) => behind !== undefined)) return states
    const urls = listed.flatMap(({ peerUrls }) => peerUrls).join(', ')
    throw new FleetError('fleet/silent-store', `no member of the store says how it is, at ${urls}`, {
      hint: 'ask a fleetd that keeps the store; for an etcd, use etcdctl',
    })
  },
  add: (peerUrl) => members.add([peerUrl]),
  remove: members.remove,
})

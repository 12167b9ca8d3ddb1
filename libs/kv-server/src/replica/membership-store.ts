/** The replica's list of members, kept as records in the store, where etcd keeps it. */

import type { Store, StoreCommand } from '@cluster/kv-store'
import { byteStringOf } from '@cluster/prelude'
import type { InitialMember, LoggedMembershipChange, MembershipStore } from '@cluster/replica/internal'
import { decodeInitialMembers, decodeMembershipChange, entryKind } from '@cluster/replica/internal'
import { defaultMember } from '../defaults.ts'
import {
  addMemberCommand,
  deleteTombstoneCommand,
  isManualLearner,
  manualLearnerCommand,
  readMembers,
  readRemovedMembers,
  removeMemberCommand,
  renderMembersForPeers,
  tombstoneMemberCommand,
  updateMemberCommand,
} from '../membership.ts'

export function createMembershipStore(store: Store): MembershipStore {
  const applyAll = (commands: readonly StoreCommand[], index: number): void => {
    for (const command of commands) store.apply(command, { index, timeMs: 0 })
  }
  return {
    found: (founders) => applyAll(founders.map(foundingCommand), 1),
    change: (change, index) => applyAll(commandsOf(change), index),
    read: (clusterId) => {
      const members = readMembers(store)
      const headers = { 'X-Etcd-Cluster-Id': clusterId }
      const manualLearners = members.map(({ id }) => id).filter((id) => isManualLearner(store, id))
      const removed = readRemovedMembers(store)
      return { members, removed, manualLearners, rendered: renderMembersForPeers(members), headers }
    },
  }
}

const foundingCommand = ({ id, peerUrls }: InitialMember): StoreCommand =>
  addMemberCommand(id, peerUrls.map(byteStringOf))

/** As in etcd, a restored backup gets these peer URLs (docs/rules/etcd-v2.md §5.6). */
const restoredPeerUrls = defaultMember.peerUrls

/** The store commands that apply a change to the member list. */
function commandsOf(change: LoggedMembershipChange): readonly StoreCommand[] {
  switch (change.kind) {
    case 'add':
      return [
        addMemberCommand(change.id, change.peerUrls),
        ...(change.isPromotedManually === true ? [manualLearnerCommand(change.id)] : []),
      ]
    case 'promote':
      return []
    case 'update':
      return [updateMemberCommand(change.id, change.peerUrls)]
    case 'remove':
      return [removeMemberCommand(change.id), tombstoneMemberCommand(change.id)]
    case 'force': {
      const { id, was, dropped } = change
      // A backup has a new cluster ID, so its former members need no tombstones to keep them out.
      if (was === 'unlisted')
        return dropped.length === 0 ? [] : [...dropped.map(removeMemberCommand), addMemberCommand(id, restoredPeerUrls)]
      const removals = dropped.flatMap((other) => commandsOf({ kind: 'remove', id: other }))
      return was === 'removed' ? [...removals, deleteTombstoneCommand(id)] : removals
    }
    default:
      return change satisfies never
  }
}

type StoredEntry = { readonly index: number; readonly kind: number; readonly data: Uint8Array }

/** The commands that update the member list for the bootstrap entry (index 1) or a membership change; else empty. */
export function entryToMemberCommands({ index, kind, data }: StoredEntry): readonly StoreCommand[] {
  if (kind === entryKind.configuration) {
    const asked = decodeMembershipChange(data)
    return asked === undefined ? [] : commandsOf(asked)
  }
  if (kind !== entryKind.empty || index !== 1) return []
  return decodeInitialMembers(data).map(foundingCommand)
}

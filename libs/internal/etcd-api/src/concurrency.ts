/**
 * The messages and methods of the Lock and Election services.
 * @see docs/rules/etcd-v3.md §2
 */
import { field, message, method, streamingMethod } from '@cluster/grpc'
import { header, headerOnly, keyValue } from './shared-messages.ts'

const lockRequest = message('LockRequest', { name: field.bytes(1), lease: field.id(2) })
const lockResponse = message('LockResponse', { header, key: field.bytes(2) })
const unlockRequest = message('UnlockRequest', { key: field.bytes(1) })
const campaignRequest = message('CampaignRequest', { name: field.bytes(1), lease: field.id(2), value: field.bytes(3) })
const leaderKey = message('LeaderKey', {
  name: field.bytes(1),
  key: field.bytes(2),
  rev: field.clampedInt64(3),
  lease: field.id(4),
})
const campaignResponse = message('CampaignResponse', { header, leader: field.message(2, () => leaderKey) })
const proclaimRequest = message('ProclaimRequest', { leader: field.message(1, () => leaderKey), value: field.bytes(2) })
const leaderRequest = message('LeaderRequest', { name: field.bytes(1) })
const leaderResponse = message('LeaderResponse', { header, kv: field.embedded(2, keyValue) })
const resignRequest = message('ResignRequest', { leader: field.message(1, () => leaderKey) })

export const concurrencyMethods = {
  lock: method('/v3lockpb.Lock/Lock', lockRequest, lockResponse),
  unlock: method('/v3lockpb.Lock/Unlock', unlockRequest, headerOnly),
  campaign: method('/v3electionpb.Election/Campaign', campaignRequest, campaignResponse),
  proclaim: method('/v3electionpb.Election/Proclaim', proclaimRequest, headerOnly),
  leader: method('/v3electionpb.Election/Leader', leaderRequest, leaderResponse),
  observe: streamingMethod('/v3electionpb.Election/Observe', leaderRequest, leaderResponse),
  resign: method('/v3electionpb.Election/Resign', resignRequest, headerOnly),
}

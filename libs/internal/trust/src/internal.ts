/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */
export { openAgentHistory } from './agent-history.ts'
export { readConflicts } from './history-conflicts.ts'
export { createHistoryTransport, historyPath } from './history-exchange.ts'
export { openMemberHistoryFiles, openSeenHistoryFile } from './history-files.ts'
export { askJoinEndpoint, previewJoin } from './join-client.ts'
export type { JoinPreview } from './join-protocol.ts'
export { caCreatedAtMs } from './keyring.ts'
export { addressInCertificate } from './ledger.ts'
export { type FencedStore, openMemberFence } from './member-fence.ts'
export { createStoreGuard } from './store-guard.ts'
export { findForkCause, generationOf, judgeStore } from './store-history.ts'

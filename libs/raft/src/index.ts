/**
 * The Raft consensus algorithm as a pure state machine: a cluster of members agrees on one log of entries, as long as a
 * majority of them works. Make a `Raft` for each member, give it ticks, messages and proposals, and do what `ready` says.
 * @packageDocumentation
 */
export type { Random } from '@cluster/prelude'
export type { Configuration, ConfigurationChange, MemberChange } from './configuration.ts'
export type { Entry, HardState, MemberId } from './entry.ts'
export { isRaftError, RaftError, type RaftErrorCode } from './errors.ts'
export type { InstallSnapshot, Message } from './message.ts'
export type { ProposalRefusalReason, ProposalResult } from './proposal.ts'
export { Raft, type RaftOptions, type RaftStatus } from './raft.ts'
export type { ReadState, Ready, Role, StateToPersist } from './ready.ts'
export type { RaftSettings } from './settings.ts'
export { firstSnapshot, type Snapshot } from './snapshot.ts'

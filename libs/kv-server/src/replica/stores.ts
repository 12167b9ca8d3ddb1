/** The two stores of a member, and what its log holds for them. */
import type { MvccCommand, MvccOutcome, MvccStore, Store, StoreCommand, StoreCommandResult } from '@cluster/kv-store'

/** A command of either API. */
export type LoggedCommand = StoreCommand | MvccCommand
/** The outcome of a command of either API. */
export type LoggedOutcome = StoreCommandResult | MvccOutcome
/** The whole state of a member. */
export type Stores = { readonly store: Store; readonly mvcc: MvccStore }
/** That state, with the index and term of the last entry that it includes. */
export type StoresAtEntry = Stores & { readonly index: number; readonly term: number }

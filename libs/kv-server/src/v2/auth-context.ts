/** Shared by the handlers of the auth API: reading records, and writing to the store below `/2`. */
import type { StoreCommand, StoreCommandResult, StorePath } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import type { ProposalCancellation } from '@cluster/replica/internal'
import type { PasswordHasher } from '../auth/passwords.ts'
import {
  type AuthRecords,
  authEnabledKey,
  authRootKey,
  countAuthReadsInStats,
  rolePath,
  rolesPath,
  userPath,
  usersPath,
} from '../auth/records.ts'
import { createKeyCommand, deleteCommand, updateCommand } from '../replica/commands.ts'
import { proposeAndWait } from '../replica/commit.ts'
import type { Replica } from '../replica/replica.ts'
import type { AuthApiResponse } from './auth-answer.ts'

export type AuthHandlerDeps = ReturnType<typeof createAuthHandlerDeps>

/** One request of the auth API. `name` is the user or role in the path; `query` as sent; `body` as bytes. */
export type AuthRequest = { readonly name: ByteString; readonly query: string; readonly body: ByteString }

/** The handlers of one path of the auth API, by HTTP method. */
export type AuthResource = Readonly<
  Record<string, (context: AuthHandlerDeps, request: AuthRequest) => Promise<AuthApiResponse>>
>

/** @param caller the client of one request, whose proposals are withdrawn when it hangs up */
export function createAuthHandlerDeps(
  replica: Replica,
  records: AuthRecords,
  hasher: PasswordHasher,
  caller?: ProposalCancellation,
) {
  /**
   * Waits until all previously committed entries are applied on this member. etcd does so by reading the record through
   * the log, which counts in `/v2/stats/store`.
   */
  const awaitLinearizableRead = (path: StorePath) =>
    proposeAndWait(replica, { kind: 'get', path, isRecursive: false, isSorted: false }, caller)

  const write = async (command: StoreCommand): Promise<StoreCommandResult> => {
    await ensureDirectories(replica)
    return proposeAndWait(replica, command, caller)
  }

  return {
    hasher,
    /** Reads users and roles as this member has them, and counts each read in `/v2/stats/store`. */
    counted: countAuthReadsInStats(records, replica.store),
    readUser: (name: ByteString) => awaitLinearizableRead(userPath(name)).then(() => records.userOf(name)),
    readRole: (name: ByteString) => awaitLinearizableRead(rolePath(name)).then(() => records.roleOf(name)),
    create: (path: StorePath, value: ByteString) => write(createKeyCommand(path, value)),
    update: (path: StorePath, value: ByteString) => write(updateCommand(path, value)),
    delete: (path: StorePath) => write(deleteCommand(path)),
  }
}

/**
 * The first auth write, even a refused one, creates the directories and the auth flag. That uses four store indexes
 * (docs/rules/etcd-v2.md §2.1).
 */
async function ensureDirectories(replica: Replica): Promise<void> {
  if (replica.store.valueOf(authEnabledKey) !== undefined) return
  for (const path of [authRootKey, usersPath, rolesPath]) {
    await proposeAndWait(replica, { ...createKeyCommand(path, ''), isDirectory: true })
  }
  await proposeAndWait(replica, createKeyCommand(authEnabledKey, 'false'))
}

/** Whether Go's url.ParseQuery refuses a query. */
export const isMalformedQueryString = (query: string): boolean => /;|%(?![0-9a-fA-F]{2})/.test(query)

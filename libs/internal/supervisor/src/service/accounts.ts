/** Users and groups of this machine by name or number, from /etc/passwd and /etc/group (passwd(5), group(5)). */

import { userInfo } from 'node:os'
import { expandSpecifiers, type SpecifierContext } from '@cluster/unit-file'
import { readTextOrEmpty } from '../best-effort.ts'

type Database = 'passwd' | 'group'

export type Account = {
  readonly name: string
  readonly id: number
  /** Only for users: the primary group, home directory and shell. */
  readonly groupId?: number | undefined
  readonly home?: string | undefined
  readonly shell?: string | undefined
}

/** Looks up a user or group by name or numeric ID; undefined if it does not exist. */
export function findAccount(database: Database, nameOrId: string): Account | undefined {
  return readDatabase(database).find(({ name, id }) => name === nameOrId || String(id) === nameOrId)
}

/** The user or group name for a numeric ID. */
export const lookUpUserOrGroupName = (database: Database, id: number): string | undefined =>
  readDatabase(database).find((account) => account.id === id)?.name

function readDatabase(database: Database): readonly Account[] {
  return readTextOrEmpty(`/etc/${database}`)
    .split('\n')
    .map((line) => line.split(':'))
    .filter((fields) => fields.length >= 3)
    .map(([name = '', , id = '', groupId = '', , home = '', shell = '']) => ({
      name,
      id: Number(id),
      ...(database === 'passwd' && { groupId: Number(groupId), home, shell }),
    }))
}

/** Why processes cannot be started as that user or group; undefined if they can. Only root may switch accounts. */
function accountProblem(key: 'User' | 'Group', nameOrId: string): string | undefined {
  const { uid, gid } = userInfo()
  const account = findAccount(key === 'User' ? 'passwd' : 'group', nameOrId)
  const id = account?.id ?? (/^\d+$/.test(nameOrId) ? Number(nameOrId) : undefined)
  if (uid === 0) return undefined
  if (id === (key === 'User' ? uid : gid)) return undefined
  return `only root may start processes as another ${key.toLowerCase()}: take it out, or run the agent as root`
}

/** Creates a check of whether processes can run as a `User=` or `Group=` value, which may have specifiers like `%i`. */
export const createUserGroupValidator =
  (unitName: string, context: SpecifierContext) =>
  (key: 'User' | 'Group', value: string): string | undefined => {
    const expanded = expandSpecifiers(value, { ...context, unitName })
    return accountProblem(key, expanded.ok ? expanded.value : value)
  }

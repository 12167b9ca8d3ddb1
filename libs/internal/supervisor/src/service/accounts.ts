/** Users and groups of this machine by name or number, from /etc/passwd and /etc/group (passwd(5), group(5)). */

import { expandSpecifiers } from '@cluster/unit-file'
import type { SpecifierContext } from '@cluster/unit-file/internal'
import { readTextOrEmpty } from '../best-effort.ts'
import type { SupervisorAccount } from '../supported-options.ts'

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

/** The account of the supervisor with these specifiers. A value of the unit's `User=` may have specifiers like `%i`. */
export const supervisorAccount = (unitName: string, context: SpecifierContext): SupervisorAccount => ({
  isRoot: process.getuid?.() === 0,
  isOwn(key, value) {
    const expanded = expandSpecifiers(value, { ...context, unitName })
    const own = key === 'User' ? [context.user, context.uid] : [context.group, context.gid]
    return expanded.ok && own.map(String).includes(expanded.value)
  },
})

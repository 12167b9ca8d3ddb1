/**
 * The commands `role add`, `get`, `list`, `remove`, `grant` and `revoke`, which manage etcd v2 roles.
 *
 * @see docs/rules/etcd-v2.md §7.6
 */

import { booleanFlag, type FlagValues, stringFlag } from '@cluster/cli'
import type { V2Permissions } from '@cluster/kv-client/internal'
import { canonicalKey } from '@cluster/kv-client/internal'
import { defineAdminCommand, userOrRoleExists } from '../admin-command.ts'
import { defineGroup } from '../define-command.ts'
import { asServerErrorResponse, kvctlError } from '../failure.ts'

const permissionFlags = {
  path: stringFlag({ placeholder: 'KEY', help: 'A key, or all keys with a prefix: /app/*' }),
  read: booleanFlag({ help: 'The right to read' }),
  write: booleanFlag({ help: 'The right to write' }),
  readwrite: booleanFlag({ help: 'The right to read and write' }),
}

const takesName = { usage: 'NAME', operandsMessage: 'Please provide a role name' }

const changePermissions = (change: 'grant' | 'revoke', summary: string) =>
  defineAdminCommand(change, summary, {
    ...takesName,
    flags: permissionFlags,
    validate: permissionsOf,
    run: async ({ auth, deadline }, [name = ''], flags) => {
      // Check that the role exists first, because the PUT would create it.
      await auth.role(name, deadline())
      await auth[change](name, permissionsOf(flags), deadline())
      return [`Role ${name} updated`]
    },
  })

function permissionsOf({ path, read, write, readwrite: both }: FlagValues<typeof permissionFlags>): V2Permissions {
  if (path === '') throw kvctlError('No path specified; please use `-path`')
  if (canonicalKey(path) !== path) throw kvctlError(`Not canonical path; please use \`-path=${canonicalKey(path)}\``)
  if ([read, write, both].filter(Boolean).length !== 1) {
    throw kvctlError('Please specify exactly one of -read, -write or -readwrite')
  }
  return { read: read || both ? [path] : [], write: write || both ? [path] : [] }
}

export const role = defineGroup([
  defineAdminCommand('add', 'Add a role', {
    ...takesName,
    run: async ({ auth, deadline }, [name = '']) => {
      if (await userOrRoleExists(auth.role(name, deadline()))) throw kvctlError(`Role ${name} already exists`)
      await auth.addRole(name, deadline())
      return [`Role ${name} created`]
    },
  }),
  defineAdminCommand('get', 'Print the rights of a role', {
    ...takesName,
    run: async ({ auth, deadline }, [name = '']) => {
      const role = await auth.role(name, deadline())
      const indented = (right: 'read' | 'write') => role.permissions[right].map((pattern) => `\t${pattern}`)
      return [`Role: ${role.name}`, 'KV Read:', ...indented('read'), 'KV Write:', ...indented('write')]
    },
  }),
  defineAdminCommand('list', 'List the roles', {
    run: ({ auth, deadline }) =>
      auth.roles(deadline()).catch((error: unknown) => {
        // This is the only role command for which etcdctl shows the HTTP status: docs/rules/etcd-v2.md §7.6.
        const refusal = asServerErrorResponse(error)
        throw refusal === undefined ? error : kvctlError(`unexpected status code ${refusal.status}`)
      }),
  }),
  defineAdminCommand('remove', 'Remove a role', {
    ...takesName,
    run: ({ auth, deadline }, [name = '']) => auth.removeRole(name, deadline()).then(() => [`Role ${name} removed`]),
  }),
  changePermissions('grant', 'Give a right to a role'),
  changePermissions('revoke', 'Take a right from a role'),
])

/**
 * The commands `user add`, `get`, `list`, `remove`, `grant`, `revoke` and `passwd`, which manage etcd v2 users.
 *
 * @see docs/rules/etcd-v2.md §7.6
 */

import { repeatedFlag } from '@cluster/cli'
import { defineAdminCommand, userOrRoleExists } from '../admin-command.ts'
import { defineGroup } from '../define-command.ts'
import { kvctlError } from '../failure.ts'
import { splitCredentials } from '../open-api.ts'

const takesName = { usage: 'NAME', operandsMessage: 'Please provide a username' }

const changeRoles = (name: string, summary: string, change: 'grantRoles' | 'revokeRoles') =>
  defineAdminCommand(name, summary, {
    ...takesName,
    flags: { roles: repeatedFlag({ placeholder: 'ROLE', help: 'Role (repeatable)' }) },
    validate: ({ roles }) => {
      if (roles.length === 0) throw kvctlError('No roles specified; please use `-roles`')
    },
    run: ({ auth, deadline }, [user = ''], { roles }) =>
      auth[change](user, roles, deadline()).then(() => [`User ${user} updated`]),
  })

export const user = defineGroup([
  defineAdminCommand('add', 'Add a user', {
    ...takesName,
    usage: 'NAME[:PASSWORD]',
    run: async ({ auth, deadline, context }, [word = '']) => {
      const [name = ''] = word.split(':', 1)
      // Check first, so that the user is not prompted for a password in vain.
      if (await userOrRoleExists(auth.user(name, deadline()))) throw kvctlError(`User ${name} already exists`)
      const { password } = await splitCredentials(word, () => context.readPassword('New password: '))
      await auth.addUser(name, password, deadline())
      return [`User ${name} created`]
    },
  }),
  defineAdminCommand('get', 'Print the roles of a user', {
    ...takesName,
    run: async ({ auth, deadline }, [name = '']) => {
      const user = await auth.user(name, deadline())
      // As in etcdctl, two spaces precede the first role: tools/vectors/sets/etcdctl-v2/auth.json.
      return [`User: ${user.name}`, `Roles: ${user.roles.map((role) => ` ${role}`).join('')}`]
    },
  }),
  defineAdminCommand('list', 'List the users', { run: ({ auth, deadline }) => auth.users(deadline()) }),
  defineAdminCommand('remove', 'Remove a user', {
    ...takesName,
    run: ({ auth, deadline }, [name = '']) => auth.removeUser(name, deadline()).then(() => [`User ${name} removed`]),
  }),
  changeRoles('grant', 'Give roles to a user', 'grantRoles'),
  changeRoles('revoke', 'Take roles from a user', 'revokeRoles'),
  defineAdminCommand('passwd', 'Change the password of a user', {
    ...takesName,
    run: async ({ auth, deadline, context }, [name = '']) => {
      // Check that the user exists first, because the PUT would create it.
      await auth.user(name, deadline())
      await auth.setPassword(name, await context.readPassword('New password: '), deadline())
      return ['Password updated']
    },
  }),
])

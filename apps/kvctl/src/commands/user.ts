/**
 * user add, get, list, remove, grant, revoke, passwd.
 *
 * @see docs/rules/etcd-v2.md §7.6
 */

import { type CommandGroup, type Invocation, repeatedFlag } from '@cluster/cli'
import { isV2ApiError } from '@cluster/kv-client'
import { type Context, exitCode } from '../command.ts'
import { command } from '../define-command.ts'
import { failed } from '../failure.ts'
import { splitCredentials, totalDeadline } from '../open-api.ts'
import { withPlainFailures } from './auth.ts'

const rolesFlag = repeatedFlag({ placeholder: 'ROLE', help: 'Role (repeatable)' })

/** Creates a user. Prompts for the password if it is not given. */
const userAdd = command({
  usage: 'NAME[:PASSWORD]',
  run: async (context, { args }) => {
    const word = nameOf(args)
    return await withPlainFailures(context, async ({ auth }) => {
      const [name = ''] = word.split(':', 1)
      // Check first, so that the user is not prompted for a password in vain.
      const exists = await resourceExists(auth.user(name, { signal: totalDeadline(context) }))
      if (exists) throw failed(`User ${name} already exists`)
      const { password } = await splitCredentials(word, () => context.readPassword('New password: '))
      await auth.addUser(name, password, { signal: totalDeadline(context) })
      context.io.stdout.write(`User ${name} created\n`)
      return exitCode.done
    })
  },
})

/** Prints a user's roles. */
const userGet = command({
  usage: 'NAME',
  run: async (context, { args }) => {
    const name = nameOf(args)
    return await withPlainFailures(context, async ({ auth }) => {
      const user = await auth.user(name, { signal: totalDeadline(context) })
      // Two spaces before the first role: tools/vectors/sets/etcdctl-v2/auth.json.
      const roles = user.roles.length === 0 ? '' : ['', ...user.roles].join(' ')
      context.io.stdout.write(`User: ${user.name}\nRoles: ${roles}\n`)
      return exitCode.done
    })
  },
})

/** Prints one name per line. */
const userList = command({
  run: async (context, { args }) => {
    if (args.length !== 0) throw failed('No arguments accepted')
    return await withPlainFailures(context, async ({ auth }) => {
      const names = await auth.users({ signal: totalDeadline(context) })
      context.io.stdout.write(names.map((name) => `${name}\n`).join(''))
      return exitCode.done
    })
  },
})

/** Removes a user. */
const userRemove = command({
  usage: 'NAME',
  run: async (context, { args }) => {
    const name = nameOf(args)
    return await withPlainFailures(context, async ({ auth }) => {
      await auth.removeUser(name, { signal: totalDeadline(context) })
      context.io.stdout.write(`User ${name} removed\n`)
      return exitCode.done
    })
  },
})

/** Gives roles to a user. */
const userGrant = command({
  usage: 'NAME',
  flags: { roles: rolesFlag },
  run: (context, invocation) => changeRoles(context, invocation, 'grantRoles'),
})

/** Takes roles from a user. */
const userRevoke = command({
  usage: 'NAME',
  flags: { roles: rolesFlag },
  run: (context, invocation) => changeRoles(context, invocation, 'revokeRoles'),
})

async function changeRoles(
  context: Context,
  { flags, args }: Invocation<{ roles: typeof rolesFlag }>,
  change: 'grantRoles' | 'revokeRoles',
): Promise<number> {
  const roles = flags.roles
  if (roles.length === 0) throw failed('No roles specified; please use `-roles`')
  const name = nameOf(args)
  return await withPlainFailures(context, async ({ auth }) => {
    await auth[change](name, roles, { signal: totalDeadline(context) })
    context.io.stdout.write(`User ${name} updated\n`)
    return exitCode.done
  })
}

/** Prompts for a new password. */
const userPasswd = command({
  usage: 'NAME',
  run: async (context, { args }) => {
    const name = nameOf(args)
    return await withPlainFailures(context, async ({ auth }) => {
      // Check that the user exists first, because the PUT would create it.
      await auth.user(name, { signal: totalDeadline(context) })
      const password = await context.readPassword('New password: ')
      await auth.setPassword(name, password, { signal: totalDeadline(context) })
      context.io.stdout.write('Password updated\n')
      return exitCode.done
    })
  },
})

function nameOf(args: readonly string[]): string {
  const [name, ...others] = args
  if (name === undefined || others.length > 0) throw failed('Please provide a username')
  return name
}

/** Whether a lookup succeeds. Other errors count as "no": the request that follows will report them. */
export const resourceExists = (asked: Promise<unknown>): Promise<boolean> =>
  asked.then(
    () => true,
    (error: unknown) => {
      if (isV2ApiError(error) && error.failure.kind === 'refused') return false
      throw error
    },
  )

export const user: CommandGroup<Context> = {
  defaultSubcommand: 'help',
  subcommands: [
    { name: 'add', summary: 'Add a user', ...userAdd },
    { name: 'get', summary: 'Print the roles of a user', ...userGet },
    { name: 'list', summary: 'List the users', ...userList },
    { name: 'remove', summary: 'Remove a user', ...userRemove },
    { name: 'grant', summary: 'Give roles to a user', ...userGrant },
    { name: 'revoke', summary: 'Take roles from a user', ...userRevoke },
    { name: 'passwd', summary: 'Change the password of a user', ...userPasswd },
  ],
}

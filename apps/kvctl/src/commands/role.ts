/**
 * role add, get, list, remove, grant, revoke.
 *
 * @see docs/rules/etcd-v2.md §7.6
 */

import { booleanFlag, type CommandGroup, type FlagValues, type Invocation, stringFlag } from '@cluster/cli'
import { canonicalKey, isV2ApiError, type V2Permissions } from '@cluster/kv-client'
import { type Context, exitCode } from '../command.ts'
import { command } from '../define-command.ts'
import { failed } from '../failure.ts'
import { totalDeadline } from '../open-api.ts'
import { withPlainFailures } from './auth.ts'
import { resourceExists } from './user.ts'

const permissionFlags = {
  path: stringFlag({ placeholder: 'KEY', help: 'A key, or all keys with a prefix: /app/*' }),
  read: booleanFlag({ help: 'The right to read' }),
  write: booleanFlag({ help: 'The right to write' }),
  readwrite: booleanFlag({ help: 'The right to read and write' }),
}

/** Creates a role without permissions. */
const roleAdd = command({
  usage: 'NAME',
  run: async (context, { args }) => {
    const name = nameOf(args)
    return await withPlainFailures(context, async ({ auth }) => {
      const exists = await resourceExists(auth.role(name, { signal: totalDeadline(context) }))
      if (exists) throw failed(`Role ${name} already exists`)
      await auth.addRole(name, { signal: totalDeadline(context) })
      context.io.stdout.write(`Role ${name} created\n`)
      return exitCode.done
    })
  },
})

/** Prints a role's read and write permissions. */
const roleGet = command({
  usage: 'NAME',
  run: async (context, { args }) => {
    const name = nameOf(args)
    return await withPlainFailures(context, async ({ auth }) => {
      const role = await auth.role(name, { signal: totalDeadline(context) })
      const { read, write } = role.permissions
      const lines = [`Role: ${role.name}`, 'KV Read:', ...read.map(indented), 'KV Write:', ...write.map(indented)]
      context.io.stdout.write(lines.map((line) => `${line}\n`).join(''))
      return exitCode.done
    })
  },
})

const indented = (pattern: string): string => `\t${pattern}`

/** Prints one name per line. */
const roleList = command({
  run: async (context, { args }) => {
    if (args.length !== 0) throw failed('No arguments accepted')
    return await withPlainFailures(context, async ({ auth }) => {
      const names = await auth.roles({ signal: totalDeadline(context) }).catch((error: unknown) => {
        // This is the only role command for which etcdctl shows the HTTP status: docs/rules/etcd-v2.md §7.6.
        if (!isV2ApiError(error) || error.failure.kind !== 'refused') throw error
        throw failed(`unexpected status code ${error.failure.refusal.status}`)
      })
      context.io.stdout.write(names.map((name) => `${name}\n`).join(''))
      return exitCode.done
    })
  },
})

/** Removes a role. Users who have it still list its name. */
const roleRemove = command({
  usage: 'NAME',
  run: async (context, { args }) => {
    const name = nameOf(args)
    return await withPlainFailures(context, async ({ auth }) => {
      await auth.removeRole(name, { signal: totalDeadline(context) })
      context.io.stdout.write(`Role ${name} removed\n`)
      return exitCode.done
    })
  },
})

const roleGrant = command({
  usage: 'NAME',
  flags: permissionFlags,
  run: (context, invocation) => changeRights(context, invocation, 'grant'),
})

const roleRevoke = command({
  usage: 'NAME',
  flags: permissionFlags,
  run: (context, invocation) => changeRights(context, invocation, 'revoke'),
})

async function changeRights(
  context: Context,
  { flags, args }: Invocation<typeof permissionFlags>,
  change: 'grant' | 'revoke',
): Promise<number> {
  const permissions = permissionsOf(flags)
  const name = nameOf(args)
  return await withPlainFailures(context, async ({ auth }) => {
    // Check that the role exists first, because the PUT would create it.
    await auth.role(name, { signal: totalDeadline(context) })
    await auth[change](name, permissions, { signal: totalDeadline(context) })
    context.io.stdout.write(`Role ${name} updated\n`)
    return exitCode.done
  })
}

function permissionsOf(flags: FlagValues<typeof permissionFlags>): V2Permissions {
  const path = flags.path
  if (path === '') throw failed('No path specified; please use `-path`')
  if (canonicalKey(path) !== path) throw failed(`Not canonical path; please use \`-path=${canonicalKey(path)}\``)
  const [read, write, both] = [flags.read, flags.write, flags.readwrite]
  if ([read, write, both].filter(Boolean).length !== 1) {
    throw failed('Please specify exactly one of -read, -write or -readwrite')
  }
  return { read: read || both ? [path] : [], write: write || both ? [path] : [] }
}

function nameOf(args: readonly string[]): string {
  const [name, ...others] = args
  if (name === undefined || others.length > 0) throw failed('Please provide a role name')
  return name
}

export const role: CommandGroup<Context> = {
  defaultSubcommand: 'help',
  subcommands: [
    { name: 'add', summary: 'Add a role', ...roleAdd },
    { name: 'get', summary: 'Print the rights of a role', ...roleGet },
    { name: 'list', summary: 'List the roles', ...roleList },
    { name: 'remove', summary: 'Remove a role', ...roleRemove },
    { name: 'grant', summary: 'Give a right to a role', ...roleGrant },
    { name: 'revoke', summary: 'Take a right from a role', ...roleRevoke },
  ],
}

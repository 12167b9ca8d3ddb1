/** `auth`, `user` and `role`. */

import { booleanFlag, type Command, stringFlag } from '@cluster/cli'
import { type EtcdApi, type EtcdResponse, isEtcdError, prefixRangeEnd } from '@cluster/etcd-api'
import { defineGroup } from '../define-command.ts'
import { splitCredentials } from '../open-api.ts'
import { badArguments, defineV3Command, operands, type V3Context } from './command.ts'
import { connect, perform } from './connection.ts'
import { readable, readLines } from './input.ts'
import { rangeFlags, selectRange, toBytes } from './operations.ts'
import { acknowledgement, bare, type Field, headerFields, type Output, print, printLines } from './output.ts'

/** A command that takes the operands of `usage`, and makes one call. */
const plain = (
  usage: string,
  message: string,
  call: (api: EtcdApi, first: string, second: string) => Promise<Output>,
): Command<V3Context> =>
  defineV3Command({
    usage,
    async run(context, { args }) {
      const words = operands(args, usage.split(' ').filter(Boolean).length, message)
      await perform(context, (api) => call(api, ...words))
    },
  })

async function enable(api: EtcdApi): Promise<Output> {
  const response = await api.authEnable({}).catch(async (error: unknown) => {
    if (!isEtcdError(error, 'rootRoleNotFound')) throw error
    await api.roleAdd({ name: 'root' }).catch((other: unknown) => {
      if (!isEtcdError(other, 'roleExists')) throw other
    })
    await api.userGrantRole({ user: 'root', role: 'root' })
    return await api.authEnable({})
  })
  return acknowledgement(response, 'Authentication Enabled')
}

export const auth = defineGroup([
  {
    name: 'enable',
    summary: 'Require a login; the user root must exist',
    ...plain('', 'auth enable command does not accept any arguments', enable),
  },
  {
    name: 'disable',
    summary: 'Allow everything to everyone',
    ...plain('', 'auth disable command does not accept any arguments', async (api) =>
      acknowledgement(await api.authDisable({}), 'Authentication Disabled'),
    ),
  },
  {
    name: 'status',
    summary: 'Print whether authentication is enabled',
    ...plain('', 'auth status command does not accept any arguments', async (api) => {
      const response = await api.authStatus({})
      return acknowledgement(
        response,
        `Authentication Status: ${response.enabled}`,
        `AuthRevision: ${response.authRevision}`,
      )
    }),
  },
])

const interactive = booleanFlag({
  default: true,
  help: 'Ask for the password twice; with =false, read one line of stdin',
})

async function newPassword({ io, readPassword }: V3Context, name: string, isInteractive: boolean): Promise<string> {
  const ask = async (): Promise<string> => {
    if (isInteractive) return await readPassword(`Password of ${name}: `)
    for await (const line of readLines(io)) return readable(line)
    return ''
  }
  const password = await ask()
  if (password === '') throw badArguments('empty password')
  if (isInteractive && password !== (await readPassword(`Type password of ${name} again for confirmation: `)))
    throw badArguments('given passwords are different')
  return password
}

const userAdd = defineV3Command({
  usage: 'NAME[:PASSWORD]',
  flags: {
    interactive,
    newUserPassword: stringFlag({
      placeholder: 'TEXT',
      help: 'The password; other users can see it in the process list',
    }),
    noPassword: booleanFlag({ help: 'The user logs in only by a certificate' }),
  },
  async run(context, { flags: { noPassword, newUserPassword, interactive }, args }) {
    const [word] = operands(args, 1, 'user add command requires user name as its argument')
    const { username: name, password } =
      noPassword || newUserPassword !== ''
        ? { username: word, password: noPassword ? '' : newUserPassword }
        : await splitCredentials(word, () => newPassword(context, word, interactive))
    await perform(context, async (api) =>
      acknowledgement(await api.userAdd({ name, password, options: { noPassword } }), `User ${name} created`),
    )
  },
})

const passwd = defineV3Command({
  usage: 'NAME',
  flags: { interactive },
  async run(context, { flags, args }) {
    const [name] = operands(args, 1, 'user passwd command requires user name as its argument')
    const password = await newPassword(context, name, flags.interactive)
    await perform(context, async (api) =>
      acknowledgement(await api.userChangePassword({ name, password }), 'Password updated'),
    )
  },
})

const userGet = defineV3Command({
  usage: 'NAME',
  flags: { detail: booleanFlag({ help: "Also print the permissions of the user's roles" }) },
  async run(context, { flags, args }) {
    const [name] = operands(args, 1, 'user get command requires user name as its argument')
    await using api = await connect(context)
    const response = await api.userGet({ name })
    if (!flags.detail)
      return print(context, acknowledgement(response, `User: ${name}`, ['Roles:', ...response.roles].join(' ')))
    printLines(context, [`User: ${name}`])
    for (const role of response.roles) {
      printLines(context, [''])
      print(context, roleOutput(role, await api.roleGet({ role })))
    }
  },
})

const listOutput = (
  response: EtcdResponse<'userList' | 'roleList'>,
  title: string,
  names: readonly string[],
): Output => ({
  json: response,
  simple: names,
  fields: [...headerFields(response), [title, bare(names.map((name) => JSON.stringify(name)).join(' '))]],
})

export const user = defineGroup([
  { name: 'add', summary: 'Add a user', ...userAdd },
  { name: 'get', summary: 'Print the roles of a user', ...userGet },
  { name: 'passwd', summary: 'Change the password of a user', ...passwd },
  {
    name: 'list',
    summary: 'List the users',
    ...plain('', 'user list command requires no arguments', async (api) => {
      const response = await api.userList({})
      return listOutput(response, 'Users', response.users)
    }),
  },
  {
    name: 'delete',
    summary: 'Delete a user',
    ...plain('NAME', 'user delete command requires user name as its argument', async (api, name) =>
      acknowledgement(await api.userDelete({ name }), `User ${name} deleted`),
    ),
  },
  {
    name: 'grant-role',
    summary: 'Give a role to a user',
    ...plain(
      'NAME ROLE',
      'user grant command requires user name and role name as its argument',
      async (api, user, role) =>
        acknowledgement(await api.userGrantRole({ user, role }), `Role ${role} is granted to user ${user}`),
    ),
  },
  {
    name: 'revoke-role',
    summary: 'Take a role from a user',
    ...plain(
      'NAME ROLE',
      'user revoke-role requires user name and role name as its argument',
      async (api, name, role) =>
        acknowledgement(await api.userRevokeRole({ name, role }), `Role ${role} is revoked from user ${name}`),
    ),
  },
])

type Range = { readonly key: Uint8Array; readonly rangeEnd: Uint8Array }

function renderRange(range: Range): string {
  const [key, end] = [Buffer.from(range.key), Buffer.from(range.rangeEnd)]
  if (end.length === 0) return key.toString()
  return end.equals(Buffer.of(0)) ? `[${key}, <open ended>` : `[${key}, ${end})`
}

function roleOutput(role: string, response: EtcdResponse<'roleGet'>): Output {
  const isPrefix = ({ key, rangeEnd }: Range): boolean => key.length > 0 && prefixRangeEnd(key).equals(rangeEnd)
  const linesFor = (type: string): readonly string[] =>
    response.perm
      .filter(({ permType }) => permType === type || permType === 'READWRITE')
      .map((one) => `\t${renderRange(one)}${isPrefix(one) ? ` (prefix ${Buffer.from(one.key)})` : ''}`)
  return {
    json: response,
    simple: [`Role ${role}`, 'KV Read:', ...linesFor('READ'), 'KV Write:', ...linesFor('WRITE')],
    fields: [
      ...headerFields(response),
      ...response.perm.flatMap(({ permType, key, rangeEnd }): Field[] => [
        ['PermType', bare(` ${permType}`)],
        ['Key', key],
        ['RangeEnd', rangeEnd],
      ]),
    ],
  }
}

const grantPermission = defineV3Command({
  usage: 'ROLE read|write|readwrite KEY [END]',
  flags: rangeFlags,
  argsMax: 4,
  async run(context, { flags, args: [name = '', type = '', ...keys] }) {
    if (keys.length === 0)
      throw badArguments('role grant command requires role name, permission type, and key [endkey] as its argument')
    const permType = (['READ', 'WRITE', 'READWRITE'] as const).find((one) => one === type.toUpperCase())
    if (permType === undefined) throw badArguments(`invalid permission type: ${type}`)
    const perm = { permType, ...selectRange(flags, toBytes(keys)) }
    await perform(context, async (api) =>
      acknowledgement(await api.roleGrantPermission({ name, perm }), `Role ${name} updated`),
    )
  },
})

const revokePermission = defineV3Command({
  usage: 'ROLE KEY [END]',
  flags: rangeFlags,
  argsMax: 3,
  async run(context, { flags, args: [role = '', ...keys] }) {
    if (keys.length === 0)
      throw badArguments('role revoke-permission command requires role name and key [endkey] as its argument')
    const range = selectRange(flags, toBytes(keys))
    const text = `Permission of ${range.rangeEnd.length === 0 ? 'key' : 'range'} ${renderRange(range)} is revoked from role ${role}`
    await perform(context, async (api) => acknowledgement(await api.roleRevokePermission({ role, ...range }), text))
  },
})

export const role = defineGroup([
  {
    name: 'add',
    summary: 'Add a role',
    ...plain('ROLE', 'role add command requires role name as its argument', async (api, name) =>
      acknowledgement(await api.roleAdd({ name }), `Role ${name} created`),
    ),
  },
  {
    name: 'get',
    summary: 'Print the permissions of a role',
    ...plain('ROLE', 'role get command requires role name as its argument', async (api, role) =>
      roleOutput(role, await api.roleGet({ role })),
    ),
  },
  {
    name: 'list',
    summary: 'List the roles',
    ...plain('', 'role list command requires no arguments', async (api) => {
      const response = await api.roleList({})
      return listOutput(response, 'Roles', response.roles)
    }),
  },
  {
    name: 'delete',
    summary: 'Delete a role',
    ...plain('ROLE', 'role delete command requires role name as its argument', async (api, role) =>
      acknowledgement(await api.roleDelete({ role }), `Role ${role} deleted`),
    ),
  },
  { name: 'grant-permission', summary: 'Allow a role to read or write keys', ...grantPermission },
  { name: 'revoke-permission', summary: 'Take a permission from a role', ...revokePermission },
])

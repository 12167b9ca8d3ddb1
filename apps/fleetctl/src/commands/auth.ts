/** `fleetctl auth`: manages the users and roles of the API. Not in the original. */

import { type CommandGroup, type CommandSummary, exitCodes, outputFlag, printJson } from '@cluster/cli'
import { type FleetAccessRules, orUnsupported } from '@cluster/fleet-api'
import { accessVerbs, checkAccess } from '@cluster/fleet-ops'
import { visibleText } from '@cluster/prelude'
import type { Context, FleetContext } from '../context.ts'
import { fleetCommand } from '../fleet-command.ts'
import { printFailure } from '../print/failure.ts'
import { printUnsupported } from '../shared/cordons.ts'

/** The input of every subcommand. */
type Request = {
  readonly rules: FleetAccessRules
  readonly args: readonly string[]
  readonly isJson: boolean
  /** Prints a confirmation, unless JSON was asked for, and returns exit code 0. */
  readonly say: (text: string) => number
}

/** The input of a subcommand whose first argument is a user. */
type UserRequest = Request & {
  readonly user: string
  /** The user's entry in the rules, if there is one. */
  readonly known: FleetAccessRules['users'][number] | undefined
  /** The user's roles before this command. */
  readonly before: readonly string[]
  /** The arguments after the user. */
  readonly others: readonly string[]
}

type Declaration = CommandSummary & { readonly usage?: string; readonly argsMax?: number }

const subcommand = (
  { name, summary, ...declaration }: Declaration,
  run: (context: FleetContext, request: Request) => Promise<number>,
) => ({
  name,
  summary,
  ...fleetCommand({
    ...declaration,
    flags: { output: outputFlag },
    run: async (context, { args, flags }) => {
      const { io, fleet, signal } = context
      const isJson = flags.output === 'json'
      const say = (text: string): number => {
        if (!isJson) io.stdout.write(`${text}\n`)
        return exitCodes.done
      }
      try {
        const rules = await orUnsupported(fleet.accessRules(signal))
        if (rules === 'unsupported') return printUnsupported(context, 'show who may do what')
        return await run(context, { rules, args, isJson, say })
      } catch (error) {
        return printFailure(context, `Error with "auth ${name}": `, error)
      }
    },
  }),
})

const userSubcommand = (
  declaration: Declaration,
  run: (context: FleetContext, request: UserRequest) => Promise<number>,
) =>
  subcommand(declaration, async (context, request) => {
    const [user, ...others] = request.args
    if (user === undefined) return usage(context, `Name a user\nExample: fleetctl auth ${declaration.name} anna`)
    const known = request.rules.users.find(({ name }) => name === user)
    return await run(context, { ...request, user, known, before: known?.roles ?? [], others })
  })

export const command: CommandGroup<Context> = {
  description:
    'Roles: viewer (sees everything), operator (also starts and stops units), deployer (also submits and removes\n' +
    'units, which means root on every machine), admin (everything). "operator:web@*" is for some units only.\n' +
    'USER is the common name of a client certificate, or has a token or a password. Roles hold after "auth on".\n' +
    'Whoever can use the unix socket of a fleetd may do everything.',
  examples: [
    { line: "fleetctl auth grant deploy 'operator:web@*'", about: 'May start and stop these units' },
    {
      line: 'fleetctl auth token deploy > deploy.token',
      about: 'For --token-file, or for curl with "Authorization: Bearer"',
    },
    { line: 'fleetctl auth password ann', about: 'Asks for a new password, for --user or for curl -u' },
    { line: 'fleetctl auth can-i deploy stop db.service', about: 'Explains the decision' },
    { line: 'fleetctl auth on', about: 'From now on, the roles hold' },
  ],
  defaultSubcommand: 'list',
  subcommands: [
    subcommand(
      { name: 'list', summary: 'List the users and their roles', argsMax: 0 },
      async (context, { rules, isJson }) => list(context, rules, isJson),
    ),
    subcommand({ name: 'on', summary: 'Enforce the roles', argsMax: 0 }, async ({ fleet, signal }, { say }) => {
      await fleet.switchAccess(true, signal)
      return say('Roles hold from now on.')
    }),
    subcommand({ name: 'off', summary: 'Stop enforcing the roles', argsMax: 0 }, async ({ fleet, signal }, { say }) => {
      await fleet.switchAccess(false, signal)
      return say('Roles hold no more: whoever reaches the API may do everything.')
    }),
    userSubcommand({ name: 'grant', summary: 'Give roles to a user', usage: 'USER ROLE...' }, grant),
    userSubcommand(
      { name: 'revoke', summary: 'Take roles from a user; all of them if none is named', usage: 'USER [ROLE...]' },
      revoke,
    ),
    userSubcommand({ name: 'token', summary: 'Print a new token for a user', usage: 'USER' }, createToken),
    userSubcommand({ name: 'password', summary: 'Ask for a new password for a user', usage: 'USER' }, setPassword),
    userSubcommand(
      { name: 'can-i', summary: 'Explain whether a user may do something', usage: 'USER VERB [UNIT|MACHINE]' },
      canI,
    ),
  ],
}

async function grant(context: FleetContext, { rules, user, before, others, say }: UserRequest): Promise<number> {
  const { fleet, signal } = context
  if (others.length === 0) return usage(context, `Name a role\nExample: fleetctl auth grant ${user} viewer`)
  await fleet.setRoles(user, [...new Set([...before, ...others])], signal)
  return say(`${user} has ${others.join(', ')}.${rules.isOn ? '' : ' Roles do not hold yet: fleetctl auth on'}`)
}

async function revoke(context: FleetContext, { user, known, before, others, say }: UserRequest): Promise<number> {
  const { io, fleet, signal } = context
  const missing = others.find((role) => !before.includes(role))
  // Test for the user, not for roles: a user may have a token and no role.
  if (known === undefined || missing !== undefined) {
    io.stderr.write(`Nothing done: ${user} does not have ${missing ?? 'any role'}\n`)
    return exitCodes.failed
  }
  const left = others.length === 0 ? [] : before.filter((role) => !others.includes(role))
  await fleet.setRoles(user, left, signal)
  return say(left.length === 0 ? `${user} has no role any more.` : `${user} still has ${left.join(', ')}.`)
}

async function createToken(context: FleetContext, { user, isJson }: UserRequest): Promise<number> {
  const { io, fleet, signal } = context
  const made = await fleet.newToken(user, signal)
  if (isJson) printJson(io, { user, token: made.token })
  else io.stdout.write(`${made.token}\n`)
  return exitCodes.done
}

async function setPassword(context: FleetContext, { user, others, say }: UserRequest): Promise<number> {
  const { fleet, signal } = context
  if (others.length > 0) return usage(context, 'Name only the user. The password is asked for, or read from stdin')
  await fleet.setPassword(user, await context.askPassword(`New password of ${user}: `), signal)
  return say(`${user} has a new password.`)
}

async function canI(context: FleetContext, { rules, user, others, isJson }: UserRequest): Promise<number> {
  const [verb = '', subject] = others
  const decision = await checkAccess(context, rules, { user, verb, subject })
  if (decision === undefined) {
    const example = `Example: fleetctl auth can-i ${user} stop web@1.service`
    return usage(context, `Say one of ${accessVerbs.join(', ')}, and what to do it with\n${example}`)
  }
  const { isAllowed, rule = 'roles do not hold; see "fleetctl auth on"' } = decision
  if (isJson) printJson(context.io, { allowed: isAllowed, rule })
  else context.io.stdout.write(`${isAllowed ? 'yes' : 'no'}: ${rule}\n`)
  return isAllowed ? exitCodes.done : exitCodes.failed
}

function usage({ io }: FleetContext, text: string): number {
  io.stderr.write(`${text}\n`)
  return exitCodes.usage
}

function list({ io }: FleetContext, { isOn, users }: FleetAccessRules, isJson: boolean): number {
  if (isJson) printJson(io, { on: isOn, users })
  else {
    for (const { name, roles, hasToken, hasPassword } of users) {
      const rights = visibleText(roles.join(', ')) || '-'
      const has = `${hasToken ? '\thas a token' : ''}${hasPassword ? '\thas a password' : ''}`
      io.stdout.write(`${visibleText(name)}\t${rights}${has}\n`)
    }
    io.stderr.write(
      isOn
        ? 'Roles hold.\n'
        : 'Roles do not hold: whoever reaches the API may do everything. See "fleetctl auth on".\n',
    )
  }
  return exitCodes.done
}

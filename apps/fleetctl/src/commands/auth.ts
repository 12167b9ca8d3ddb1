/** `fleetctl auth`: who may do what through the API, and why. Ours. */
import { decide, type FleetAccess, fleetRules } from '@cluster/auth'
import { exitCodes, outputForm, printJson } from '@cluster/cli'
import type { FleetAccessRules } from '@cluster/fleet-api'
import { visibleText } from '@cluster/prelude'
import { defaultFleetSuffix, parseFleetName } from '@cluster/unit-file'
import { unsupported } from '../change/cordons.ts'
import type { FleetContext, RunCommand } from '../context.ts'
import { printFailure } from '../print/failure.ts'

export const run: RunCommand = async (context, { args, flags }) => {
  const { io, fleet, signal } = context
  const [word = 'list', user, ...others] = args
  const isJson = outputForm(flags.text('output')) === 'json'
  const say = (text: string): number => {
    if (!isJson) io.stdout.write(`${text}\n`)
    return exitCodes.done
  }
  try {
    const rules = await fleet.accessRules(signal)
    if (rules === 'unsupported') return unsupported(context, 'show who may do what')
    const known = rules.users.find(({ name }) => name === user)
    const before = known?.roles ?? []
    if (user === undefined) {
      if (word === 'list') return list(context, rules, isJson)
      if (word !== 'on' && word !== 'off') return usage(context, `Name a user\nExample: fleetctl auth ${word} anna`)
      await fleet.switchAccess(word === 'on', signal)
      return say(
        word === 'on' ? 'Roles hold from now on.' : 'Roles hold no more: whoever reaches the API may do everything.',
      )
    }
    switch (word) {
      case 'grant': {
        if (others.length === 0) return usage(context, `Name a role\nExample: fleetctl auth grant ${user} viewer`)
        await fleet.setRoles(user, [...new Set([...before, ...others])], signal)
        return say(`${user} has ${others.join(', ')}.${rules.isOn ? '' : ' Roles do not hold yet: fleetctl auth on'}`)
      }
      case 'revoke': {
        const missing = others.find((role) => !before.includes(role))
        // Somebody may have a token and no role.
        if (known === undefined || missing !== undefined) {
          io.stderr.write(`Nothing done: ${user} does not have ${missing ?? 'any role'}\n`)
          return exitCodes.failed
        }
        const left = others.length === 0 ? [] : before.filter((role) => !others.includes(role))
        await fleet.setRoles(user, left, signal)
        return say(left.length === 0 ? `${user} has no role any more.` : `${user} still has ${left.join(', ')}.`)
      }
      case 'token': {
        const made = await fleet.newToken(user, signal)
        if (made === 'unsupported') return unsupported(context, 'make a token')
        if (isJson) printJson(io, { user, token: made.token })
        else io.stdout.write(`${made.token}\n`)
        return exitCodes.done
      }
      case 'password': {
        if (others.length > 0)
          return usage(context, 'Name only the user. The password is asked for, or read from stdin')
        await fleet.setPassword(user, await context.askPassword(`New password of ${user}: `), signal)
        return say(`${user} has a new password.`)
      }
      case 'can-i': {
        // Before "auth on", only certificates may do everything.
        const holds = rules.isOn || known?.hasToken === true || known?.hasPassword === true
        return await explain(context, { user, roles: before, holds, asked: others, isJson })
      }
      default:
        return usage(context, `There is no "auth ${word}"\nExample: fleetctl auth grant ${user} viewer`)
    }
  } catch (error) {
    return printFailure(context, `Error with "auth ${word}": `, error)
  }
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

const verbs: Readonly<Record<FleetAccess['action'], readonly string[]>> = {
  read: ['read', 'list', 'status', 'journal', 'cat', 'why'],
  run: ['run', 'start', 'stop', 'restart', 'load', 'unload'],
  submit: ['submit', 'destroy', 'replace'],
  manage: ['manage', 'cordon', 'uncordon', 'drain', 'grant', 'revoke'],
}

type Question = {
  readonly user: string
  readonly roles: readonly string[]
  /** Whether roles decide for this user. */
  readonly holds: boolean
  readonly asked: readonly string[]
  readonly isJson: boolean
}

async function explain(context: FleetContext, { user, roles, holds, asked, isJson }: Question): Promise<number> {
  const [verb = '', what] = asked
  const access = accessOf(verb, what)
  if (access === undefined) {
    const example = `Example: fleetctl auth can-i ${user} stop web@1.service`
    return usage(context, `Say one of ${Object.values(verbs).flat().join(', ')}, and what to do it with\n${example}`)
  }
  const isRun = access.action === 'submit' && verb !== 'replace' && (await followsTemplate(context, access.unit))
  const { kind, rule } = decide(
    { kind: 'user', name: user, roles },
    isRun ? { ...access, action: 'run' } : access,
    fleetRules,
  )
  const isAllowed = kind === 'allow' || !holds
  const why = holds ? rule : 'roles do not hold; see "fleetctl auth on"'
  if (isJson) printJson(context.io, { allowed: isAllowed, rule: why })
  else context.io.stdout.write(`${isAllowed ? 'yes' : 'no'}: ${why}\n`)
  return isAllowed ? exitCodes.done : exitCodes.failed
}

/** Whoever may run such an instance may also make and remove it. */
async function followsTemplate({ fleet, signal }: FleetContext, unit: string): Promise<boolean> {
  const { isInstance = false, template = '' } = parseFleetName(unit) ?? {}
  const original = isInstance ? await fleet.getUnit(template, signal) : undefined
  if (original === undefined) return false
  const { options } = (await fleet.getUnit(unit, signal)) ?? original
  return JSON.stringify(options) === JSON.stringify(original.options)
}

function accessOf(verb: string, what: string | undefined): FleetAccess | undefined {
  if (verbs.read.includes(verb)) return { action: 'read' }
  if (verbs.manage.includes(verb)) return { action: 'manage', machine: what }
  const action = verbs.run.includes(verb) ? 'run' : verbs.submit.includes(verb) ? 'submit' : undefined
  return action === undefined || what === undefined ? undefined : { action, unit: defaultFleetSuffix(what) }
}

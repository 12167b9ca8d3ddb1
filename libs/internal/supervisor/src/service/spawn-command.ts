/**
 * Starts the process of one command: environment, arguments, user, streams. Rules: systemd.exec(5),
 * docs/rules/unit-files.md §4.2.
 */

import { spawn } from 'node:child_process'
import { closeSync, constants, openSync, readFileSync } from 'node:fs'
import { constants as osConstants, userInfo } from 'node:os'
import { basename, delimiter, join } from 'node:path'
import { describeError, messageOf } from '@cluster/prelude'
import type { ExecCommand } from '@cluster/unit-file'
import { expandCommandArguments } from '@cluster/unit-file'
import {
  type Environment,
  mergeEnvironments,
  parseEnvAssignments,
  parseEnvironmentFile,
} from '@cluster/unit-file/internal'
import { type OutputTarget, type ServiceDefinition, spawnExitCodes } from '@cluster/unit-manager'
import { isExecutable } from '../best-effort.ts'
import { type Account, findAccount } from './accounts.ts'
import { writeCredentials } from './credentials.ts'
import { createDirectories, directoryVariables } from './directories.ts'
import { type ProcessIdentity, readProcess } from './process-table.ts'
import type { ProcessExit } from './service-state.ts'

export type SpawnRequest = {
  readonly service: ServiceDefinition
  readonly command: ExecCommand
  /** The manager's base environment, which every process gets. */
  readonly baseEnvironment: Environment
  /** `INVOCATION_ID`, `MAINPID` and the like; the unit cannot replace them. */
  readonly ownEnvironment: Environment
  /** Opens a file descriptor for one child's stdout or stderr, whose lines go to the unit's log. */
  readonly openJournal: () => number
}

/** A running process, or the setup failure with the exit status that systemd would report for it. */
export type SpawnOutcome =
  | (ProcessIdentity & { readonly kind: 'running'; readonly command: string; readonly ended: Promise<ProcessExit> })
  | { readonly kind: 'failed'; readonly exit: ProcessExit; readonly message: string }

const failed = (status: number, message: string): SpawnFailure => ({
  kind: 'failed',
  exit: { kind: 'exited', status },
  message,
})

/** The default PATH, also used to look up commands without a slash. */
export const defaultExecSearchPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

type SpawnFailure = Extract<SpawnOutcome, { kind: 'failed' }>

/** The settings with which a process of a service starts. */
export type PreparedProcess = {
  readonly kind: 'prepared'
  readonly variables: Environment
  readonly directory: string
  readonly uid: number | undefined
  readonly gid: number | undefined
}

/** Writes the service's credentials, creates its directories, and works out the settings of a process. */
export function prepareProcess(
  request: Omit<SpawnRequest, 'command' | 'openJournal'>,
  flags: ExecCommand['flags'],
): PreparedProcess | SpawnFailure {
  const { service } = request
  const environment = readEnvironment(request)
  if (typeof environment === 'string') return { kind: 'failed', exit: { kind: 'unstarted' }, message: environment }
  const identity = readIdentity(service)
  if ('problem' in identity) return failed(identity.status, identity.problem)
  const { credentials } = service
  try {
    if (credentials) writeCredentials(credentials, identity.uid)
  } catch (error) {
    return failed(spawnExitCodes.credentials, `a credential cannot be read: ${describeError(error).join(': ')}`)
  }
  try {
    createDirectories(service, identity)
  } catch (error) {
    return failed(spawnExitCodes.stateDirectory, `a directory of the unit cannot be created: ${messageOf(error)}`)
  }
  const ofCredentials = new Map(credentials ? [['CREDENTIALS_DIRECTORY', credentials.directory]] : [])
  const variables = mergeEnvironments(
    identity.environment,
    ofCredentials,
    directoryVariables(service),
    environment,
    request.ownEnvironment,
  )
  const directory = workingDirectoryOf(service, identity.home)
  if (directory === undefined) {
    return failed(spawnExitCodes.chdir, `working directory ${service.workingDirectory.path} cannot be entered`)
  }
  // A privileged command keeps the supervisor's account. The files above still belong to the unit's user.
  const isPrivileged = flags.includes('privileged') || flags.includes('no-setuid') || flags.includes('ambient')
  const { uid, gid } = isPrivileged ? { uid: undefined, gid: undefined } : identity
  return { kind: 'prepared', variables, directory, uid, gid }
}

export function spawnCommand(request: SpawnRequest): SpawnOutcome {
  const { service, command } = request
  const prepared = prepareProcess(request, command.flags)
  if (prepared.kind === 'failed') return prepared
  const { variables, directory, uid, gid } = prepared
  const path = findExecutable(command.path, service.searchPath, variables)
  if (path === undefined) return failed(spawnExitCodes.exec, `${command.path} is not there or cannot be executed`)
  const [argv0 = command.path, ...args] = expandCommandArguments(command, variables)

  const opened: number[] = []
  try {
    const output = openOutput(service.standardOutput, request.openJournal)
    opened.push(output)
    const sameTarget = service.standardError === service.standardOutput
    const errorOutput = sameTarget ? output : openOutput(service.standardError, request.openJournal)
    opened.push(errorOutput)
    // The child inherits the umask. spawn() forks synchronously, so no other JavaScript sees the change.
    const ownMask = process.umask(service.umask)
    try {
      const child = spawn(path, args, {
        argv0,
        cwd: directory,
        env: Object.fromEntries(variables),
        stdio: ['ignore', output, errorOutput],
        detached: true,
        uid,
        gid,
      })
      const ended = new Promise<ProcessExit>((resolve) => {
        child.on('exit', (status, signal) => resolve(exitOf(status, signal)))
      })
      // Ignore the `error` event: a failed spawn is detected synchronously, because `child.pid` is undefined.
      child.on('error', () => undefined)
      const { pid } = child
      if (pid === undefined) return failed(spawnExitCodes.exec, `${path} cannot be executed`)
      // If the child has already exited, use start time 0, which matches no live process. `exit` still fires.
      const startTicks = readProcess(pid)?.startTicks ?? 0
      return { kind: 'running', pid, startTicks, command: basename(path), ended }
    } finally {
      process.umask(ownMask)
    }
  } catch (error) {
    // Node throws some exec errors synchronously, such as E2BIG.
    const isProgram = error instanceof Error && 'syscall' in error && error.syscall === 'spawn'
    const status = isProgram ? spawnExitCodes.exec : spawnExitCodes.output
    return failed(status, messageOf(error))
  } finally {
    for (const descriptor of new Set(opened)) closeSync(descriptor)
  }
}

function exitOf(status: number | null, signal: NodeJS.Signals | null): ProcessExit {
  if (signal !== null) return { kind: 'killed', signal: osConstants.signals[signal] }
  return status === null ? { kind: 'unknown' } : { kind: 'exited', status }
}

/** Builds the environment without the `User=` variables. Returns an error message if a required file is unreadable. */
function readEnvironment({
  service,
  baseEnvironment,
}: Pick<SpawnRequest, 'service' | 'baseEnvironment'>): Environment | string {
  const passed = service.passEnvironment.flatMap((name) => {
    const value = process.env[name]
    return value === undefined ? [] : [`${name}=${value}`]
  })
  const files: Environment[] = []
  for (const { path, optional: isOptional } of service.environmentFiles) {
    try {
      files.push(parseEnvironmentFile(readFileSync(path)).environment)
    } catch (error) {
      if (!isOptional) return `environment file ${path} cannot be read: ${messageOf(error)}`
    }
  }
  const variables = new Map(
    mergeEnvironments(baseEnvironment, parseEnvAssignments(passed), parseEnvAssignments(service.environment), ...files),
  )
  for (const unset of service.unsetEnvironment) {
    const equals = unset.indexOf('=')
    if (equals === -1) variables.delete(unset)
    else if (variables.get(unset.slice(0, equals)) === unset.slice(equals + 1)) variables.delete(unset.slice(0, equals))
  }
  return variables
}

type Identity = {
  readonly uid?: number | undefined
  readonly gid?: number | undefined
  readonly home: string
  readonly environment: Environment
}

function readIdentity({
  user,
  group,
}: ServiceDefinition): Identity | { readonly status: number; readonly problem: string } {
  const own = userInfo()
  // Only root can switch accounts. For other users, `User=` and `Group=` are ignored.
  if (own.uid !== 0) return { home: own.homedir, environment: parseEnvAssignments([]) }
  const account = user === undefined ? undefined : findUser(user)
  if (user !== undefined && account === undefined) {
    return { status: spawnExitCodes.user, problem: `there is no user ${user}` }
  }
  const groupAccount = group === undefined ? undefined : findAccount('group', group)
  const groupId = groupAccount?.id ?? (group !== undefined && /^\d+$/.test(group) ? Number(group) : undefined)
  if (group !== undefined && groupId === undefined) {
    return { status: spawnExitCodes.group, problem: `there is no group ${group}` }
  }
  const home = account?.home ?? own.homedir
  const environment = account === undefined ? parseEnvAssignments([]) : environmentOfUser(account)
  const gid = groupId ?? account?.groupId
  return {
    home,
    environment,
    ...(account !== undefined && account.id !== own.uid && { uid: account.id }),
    ...(gid !== undefined && gid !== own.gid && { gid }),
  }
}

const findUser = (user: string): Account | undefined =>
  findAccount('passwd', user) ??
  (/^\d+$/.test(user) ? { name: user, id: Number(user), home: '/', shell: '/bin/sh' } : undefined)

const environmentOfUser = ({ name, home = '/', shell = '/bin/sh' }: Account): Environment =>
  parseEnvAssignments([`HOME=${home}`, `LOGNAME=${name}`, `USER=${name}`, `SHELL=${shell}`])

function workingDirectoryOf({ workingDirectory }: ServiceDefinition, home: string): string | undefined {
  const { path, isOptional } = workingDirectory
  const wanted = path === '' ? '/' : path === '~' ? home : path
  if (isExecutable(wanted, 'isDirectory')) return wanted
  return isOptional ? '/' : undefined
}

export function findExecutable(
  path: string,
  searchPath: readonly string[],
  environment: Environment,
): string | undefined {
  const places =
    searchPath.length > 0 ? searchPath : (environment.get('PATH') ?? defaultExecSearchPath).split(delimiter)
  const candidates = path.startsWith('/') ? [path] : places.map((place) => join(place, path))
  return candidates.find((candidate) => isExecutable(candidate))
}

function openOutput(target: OutputTarget, openJournal: () => number): number {
  if (target.kind === 'journal') return openJournal()
  if (target.kind === 'null') return openSync('/dev/null', 'w')
  const { O_WRONLY, O_CREAT, O_APPEND, O_TRUNC } = constants
  const extra = { keep: 0, append: O_APPEND, truncate: O_TRUNC }[target.mode]
  return openSync(target.path, O_WRONLY | O_CREAT | extra, 0o644)
}

/**
 * One machine: a systemd-nspawn container that boots its own systemd, in a cgroup and behind a link of its own.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, existsSync, openSync, readFileSync, readlinkSync, rmdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { type CgroupHost, createGroup, foldersIn, groupFolders, isFrozen, processesOf, thawGroup } from './cgroups.ts'
import { type CommandOptions, type CommandResult, runCommand } from './command.ts'
import { containerArguments } from './containers/engine.ts'
import { LabError } from './errors.ts'
import { bridgeName, type LabNames, nspawnName } from './names.ts'
import type { MachineState } from './state.ts'
import { until } from './until.ts'

/** SIGRTMIN+4 asks systemd as PID 1 to power off gracefully. */
const powerOffSignal = 38

const path = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'

/** The cgroup of one machine. */
export const machineGroup = (names: LabNames, machine: string): string => `${names.cgroup}/${machine}`

/**
 * Boots a machine and resolves when its systemd says "running".
 *
 * @throws LabError `lab/timeout` with the end of its console
 */
export async function bootMachine(
  host: CgroupHost,
  names: LabNames,
  root: string,
  machine: MachineState,
  // A boot can include cloudinit, which waits for other machines.
  timeoutMs = 180_000,
): Promise<void> {
  const group = machineGroup(names, machine.name)
  createGroup(host, group)
  const folder = `${names.runtimeFolder}/${machine.name}`
  ensureDirectory(folder)
  const consoleFile = `${folder}/console.log`
  const log = openSync(consoleFile, 'w')
  // The shell moves itself into the group and then becomes nspawn: nothing of the machine is ever outside.
  const boot = `for group in "$@"; do [ "$group" = -- ] && break; echo $$ > "$group/cgroup.procs" || exit 1; done
while [ "$1" != -- ]; do shift; done; shift; exec "$@"`
  // nspawn leaves the restart of a machine that reboots itself to its caller, and says so with the exit code 133. The
  // shell that waits for that is outside the group, and ends with nspawn.
  const script = `boot=$1; shift
while :; do
  /bin/sh -c "$boot" lab "$@"; code=$?
  [ $code = 133 ] || exit $code
  for group in "$@"; do
    [ "$group" = -- ] && break
    find "$group" -mindepth 1 -depth -type d -delete
    for name in $(cat "$group/cgroup.subtree_control" 2>/dev/null); do echo "-$name" > "$group/cgroup.subtree_control"; done
  done
done`
  const child = spawn(
    '/bin/sh',
    [
      '-c',
      script,
      'lab',
      boot,
      ...groupFolders(host, group),
      '--',
      'nsenter',
      `--net=${names.networkFile}`,
      ...nspawn(),
    ],
    {
      detached: true,
      stdio: ['ignore', log, log],
      env: { PATH: path, ...(needsCgroupV2(root, machine) && { SYSTEMD_NSPAWN_UNIFIED_HIERARCHY: '1' }) },
    },
  )
  child.on('error', () => undefined)
  child.unref()
  closeSync(log)
  try {
    await until(
      async () => {
        if (child.exitCode !== null) return 'ended'
        if (findInitPid(host, names, machine.name) === undefined) return 'no PID 1 yet'
        return (await execInMachine(host, names, machine.name, ['systemctl', 'is-system-running'])).stdout.trim()
      },
      {
        what: `${machine.name} running`,
        timeoutMs,
        is: (state) => {
          if (state === 'ended') throw new LabError('lab/machine-down', `${machine.name} ended while it booted`)
          return state === 'running' || state === 'degraded'
        },
      },
    )
  } catch (cause) {
    throw new LabError('lab/timeout', `${machine.name} did not boot; the end of its console:\n${tail(consoleFile)}`, {
      cause,
    })
  }

  function nspawn(): readonly string[] {
    return [
      'systemd-nspawn',
      '--quiet',
      `--directory=${root}`,
      '--volatile=overlay',
      '--boot',
      '--register=no',
      '--keep-unit',
      `--network-bridge=${bridgeName}`,
      `--machine=${nspawnName(names, machine.name)}`,
      '--capability=all',
      ...(machine.engine === undefined ? [] : containerArguments),
      ...machine.binds.map(({ from, to, writable }) => `--bind${writable === true ? '' : '-ro'}=${from}:${to}`),
      ...diskArguments(machine),
      ...machine.wants.map((unit) => `systemd.wants=${unit}`),
    ]
  }
}

/** Container engines need cgroup v2, and so does the systemd of releases after Debian 12, whatever the host has. */
const needsCgroupV2 = (root: string, { engine }: MachineState): boolean =>
  engine !== undefined || !root.includes('/root-bookworm-')

/** nspawn arguments that make /etc, /home, /usr and /var persistent, as overlays on the shared root. */
function diskArguments({ diskFolder }: MachineState): readonly string[] {
  if (diskFolder === undefined) return []
  return ['/etc', '/home', '/usr', '/var'].map((part) => {
    ensureDirectory(`${diskFolder}${part}`)
    return `--overlay=+${part}:${diskFolder}${part}:${part}`
  })
}

/** The host's pid of the machine's PID 1, or undefined when the machine is not up. */
export function findInitPid(host: CgroupHost, names: LabNames, machine: string): number | undefined {
  return processesOf(host, machineGroup(names, machine)).find((pid) => {
    try {
      // "NSpid: 812 1": the first process of a pid namespace one below ours.
      const numbers = /^NSpid:\s*(.*)$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]?.split(/\s+/)
      return numbers?.length === hostDepth() + 1 && numbers.at(-1) === '1' && readlinkSync(`/proc/${pid}/exe`) !== ''
    } catch {
      return false
    }
  })
}

/**
 * The host's PID of the machine's PID 1, for a machine that must be up.
 *
 * @throws LabError `lab/machine-down`
 */
export function requireInitPid(host: CgroupHost, names: LabNames, machine: string): number {
  const pid = findInitPid(host, names, machine)
  if (pid !== undefined) return pid
  throw new LabError('lab/machine-down', `${machine} is not up`, { hint: `boot it: npm run lab -- boot ${machine}` })
}

/** The `nsenter` arguments that precede a command to run inside a machine. */
export const nsenterArguments = (
  pid: number,
  environment: Readonly<Record<string, string>> = {},
): readonly string[] => [
  '-t',
  String(pid),
  '-a',
  '--',
  // Clear the environment, so that the host's variables do not leak in.
  'env',
  '-i',
  `PATH=${path}`,
  'HOME=/root',
  'LANG=C.UTF-8',
  ...Object.entries(environment).map(([key, value]) => `${key}=${value}`),
]

/**
 * nsenter stops itself when its command is stopped, and systemd stops all processes for a moment at the end of a
 * shutdown. A stopped nsenter does not reap its command, and the machine's PID 1 cannot exit until it has.
 */
function keepRunning(nsenter: ChildProcess): void {
  const timer = setInterval(() => nsenter.kill('SIGCONT'), 1000)
  nsenter.once('close', () => clearInterval(timer))
}

export type ExecOptions = Pick<CommandOptions, 'input' | 'timeoutMs' | 'onLine'> & {
  readonly environment?: Readonly<Record<string, string>>
}

/**
 * Runs a command on the machine with a clean environment, and returns its output, whatever its exit code.
 *
 * @throws LabError `lab/machine-down`
 */
export function execInMachine(
  host: CgroupHost,
  names: LabNames,
  machine: string,
  command: readonly string[],
  { environment = {}, ...options }: ExecOptions = {},
): Promise<CommandResult> {
  const pid = requireInitPid(host, names, machine)
  return runCommand('nsenter', [...nsenterArguments(pid, environment), ...command], {
    timeoutMs: 180_000,
    onSpawn: keepRunning,
    ...options,
  })
}

/** Runs a command in the machine, attached to this terminal, and returns its exit code. */
export function attachToMachine(
  host: CgroupHost,
  names: LabNames,
  machine: string,
  command: readonly string[],
): Promise<number> {
  const pid = requireInitPid(host, names, machine)
  const environment = { TERM: process.env['TERM'] || 'xterm' }
  const child = spawn('nsenter', [...nsenterArguments(pid, environment), ...command], { stdio: 'inherit' })
  keepRunning(child)
  return new Promise((resolve, reject) => {
    child.on('error', reject)
    child.on('close', (code, signal) => resolve(code ?? (signal === 'SIGINT' ? 130 : 137)))
  })
}

/** Simulates a power cut by killing the machine's PID 1. Returns the time in monotonic milliseconds. */
export async function cutPower(host: CgroupHost, names: LabNames, machine: string): Promise<number> {
  const pid = requireInitPid(host, names, machine)
  if (isFrozen(host, machineGroup(names, machine))) await thawGroup(host, machineGroup(names, machine))
  const atMs = monotonicMs()
  process.kill(pid, 'SIGKILL')
  await gone(host, names, machine)
  return atMs
}

/** Shuts the machine down gracefully. */
export async function powerOff(host: CgroupHost, names: LabNames, machine: string): Promise<void> {
  process.kill(requireInitPid(host, names, machine), powerOffSignal)
  await gone(host, names, machine)
}

/** The system's monotonic clock in milliseconds. systemd's timestamps in all machines use the same clock. */
export const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6

/** Removes what nspawn may leave of a machine outside its cgroup. */
export function removeNspawnTraces(nspawnMachine: string): void {
  const base = '/run/systemd/nspawn'
  for (const folder of foldersIn(base)) {
    removeEmpty(`${folder}/${nspawnMachine}`)
    removeEmpty(folder)
  }
  removeEmpty(base)
}

async function gone(host: CgroupHost, names: LabNames, machine: string): Promise<void> {
  await until(() => processesOf(host, machineGroup(names, machine)).length, {
    what: `no process left in ${machine}`,
    timeoutMs: 100_000,
    everyMs: 20,
    is: (count) => count === 0,
  })
  removeNspawnTraces(nspawnName(names, machine))
}

/** The nesting depth of this process's PID namespace: 1 on a plain host. */
const hostDepth = (): number =>
  /^NSpid:\s*(.*)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]?.split(/\s+/).length ?? 1

function removeEmpty(folder: string): void {
  try {
    rmdirSync(folder)
  } catch {
    // Not there, or another machine's files are in it.
  }
}

const tail = (file: string): string =>
  existsSync(file) ? readFileSync(file, 'utf8').trimEnd().split('\n').slice(-15).join('\n') : '(nothing)'

/** Writes a file to bind-mount into a machine, and returns its path on the host. */
export function writeBindFile(names: LabNames, machine: string, name: string, text: string, mode = 0o644): string {
  const file = `${names.runtimeFolder}/${machine}/${name}`
  ensureDirectory(dirname(file))
  writeFileSync(file, text, { mode })
  return file
}

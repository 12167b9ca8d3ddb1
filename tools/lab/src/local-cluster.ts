/**
 * A cluster on one computer: three fleetd that run the store together, each with its own folders, socket and units
 * below one temporary folder. The first creates the CA, the others join with a token, and only machines can reach the
 * store. It needs neither root nor systemd; units are plain processes. `takeDownLocal` removes all of it.
 */
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { removeProcessSecrets } from '@cluster/supervisor'
import { freePort, threeFreePorts } from '@cluster/testing/support/free-port'
import { runOrThrow } from './command.ts'
import { LabError } from './errors.ts'
import { type EnvMarker, killMarked, markedProcesses } from './marked-processes.ts'
import type { Progress } from './progress.ts'
import { unixRequest } from './unix-http.ts'
import { until } from './until.ts'

/** Built programs, and the folder of the example units. */
export type LocalPrograms = {
  readonly fleetd: string
  readonly fleetctl: string
  /** The URL of an external store. Default: the three machines are the store's members. */
  readonly storeUrl?: string | undefined
  readonly examples: string
}

/** One machine of the cluster: a fleetd, its supervisor and its units. */
export type LocalMachine = {
  readonly name: string
  /** The folder that holds all of the machine's files. */
  readonly folder: string
  /** A loopback address that no other machine of the cluster has. */
  readonly address: string
  readonly socket: string
  /** The etcd v2 URL of this machine's store member, or of the external store. */
  readonly storeUrl: string
  /** The folder with the machine's certificates; undefined with an external store. */
  readonly trustFolder?: string | undefined
  /** fleetd's `process_dir`. */
  readonly processFolder: string
}

export type LocalCluster = {
  readonly folder: string
  readonly machines: readonly LocalMachine[]
}

export const clusterMark = (folder: string): EnvMarker => ['CLUSTER_DEMO', folder]
const machineMark = ({ folder }: LocalMachine): EnvMarker => ['CLUSTER_DEMO_MACHINE', folder]

/** With a longer path, the sockets below it would exceed the kernel's limit of 107 bytes. */
const folderLengthMax = 80

/** A new folder for a cluster. */
export function makeLocalFolder(): string {
  if (process.platform !== 'linux') {
    throw new LabError('lab/requirements', `units run as processes only on Linux; this is ${process.platform}`, {
      hint: 'use a container: docker run -it -v "$PWD":/cluster -w /cluster node:20 npm start',
    })
  }
  const place = tmpdir().length > folderLengthMax ? '/tmp' : tmpdir()
  return mkdtempSync(join(place, 'cluster-demo-'))
}

/**
 * Starts the cluster and resolves when every fleetd lists all machines. The caller takes it down, also when this fails.
 *
 * @throws LabError `lab/not-built`, `lab/command-failed`, `lab/timeout`
 */
export async function bringUpLocal(
  folder: string,
  programs: LocalPrograms,
  progress: Progress,
  signal: AbortSignal,
): Promise<LocalCluster> {
  for (const file of [programs.fleetd, programs.fleetctl]) {
    if (!existsSync(file))
      throw new LabError('lab/not-built', `${file} is missing`, { hint: 'build it: npm run build' })
  }
  const { storeUrl } = programs
  const places = ['a', 'b', 'c'].map((zone, index) => ({
    zone,
    disk: zone === 'c' ? 'hdd' : 'ssd',
    address: `127.0.0.${101 + index}`,
    name: `node${index + 1}`,
  }))
  const ports = await Promise.all(places.map(({ address }) => freePort(address)))
  const storePorts = await Promise.all(places.map(({ address }) => threeFreePorts(address)))
  const machines = places.map(({ name, address }, index): LocalMachine => {
    const home = join(folder, name)
    mkdirSync(home)
    return {
      name,
      address,
      folder: home,
      socket: join(home, 'fleet.sock'),
      storeUrl: storeUrl ?? `https://${address}:${storePorts[index]}`,
      trustFolder: storeUrl === undefined ? join(home, 'trust') : undefined,
      processFolder: join(home, 'process'),
    }
  })
  const cluster = { folder, machines }
  for (const [index, machine] of machines.entries()) {
    const { zone, disk } = places[index] ?? {}
    const settings = {
      store: storeUrl === undefined ? [] : clientSettings(storeUrl),
      metadata: `zone=${zone},disk=${disk}`,
      port: ports[index] ?? 0,
    }
    writeFileSync(configurationOf(machine), renderConfiguration(machine, settings))
  }
  writeForPeople(cluster, programs)

  const startMs = performance.now()
  const took = (): string => `${((performance.now() - startMs) / 1000).toFixed(1)} s`
  const startOne = (machine: LocalMachine) => ({ machine, started: startMachine(cluster, machine, programs) })
  const daemons: ReturnType<typeof startOne>[] = []
  const [first, ...others] = machines
  if (storeUrl === undefined && first !== undefined) {
    progress.step('certificates …')
    const { init, createToken, join: joinCluster } = trustCommands(cluster, programs, signal)
    await init(first)
    const founder = startOne(first)
    daemons.push(founder)
    await untilUp(
      async () => (await listedMachines(first)).length > 0,
      `fleetd of ${first.name}`,
      founder.started,
      signal,
    )
    const token = await createToken(first)
    for (const machine of others) {
      await joinCluster(machine, token)
      daemons.push(startOne(machine))
    }
    progress.done('certificates: two machines have joined the first by a token')
  }
  progress.step('fleetd …')
  daemons.push(...machines.slice(daemons.length).map(startOne))
  for (const { machine, started } of daemons) {
    const listsAll = async (): Promise<boolean> => (await listedMachines(machine)).length === machines.length
    await untilUp(listsAll, `fleetd of ${machine.name} listing ${machines.length} machines`, started, signal)
  }
  // Only then does the store survive the loss of a machine.
  for (const { machine, started } of storeUrl === undefined ? daemons.slice(0, 1) : []) {
    const voters = async () =>
      namesIn(await fleetGet(machine, '/fleet/v1/store'), 'members', 'id', (member) => member['votes'] === true)
    await untilUp(async () => (await voters()).length === machines.length, 'all members voting', started, signal)
  }
  progress.done(`fleetd: each lists ${machines.length} machines after ${took()}`)
  return cluster
}

/** Kills all processes of a machine at once, without a graceful shutdown. */
export async function killMachine(machine: LocalMachine): Promise<void> {
  if (markedProcesses(machineMark(machine)).length === 0) {
    throw new LabError('lab/machine-down', `${machine.name} is down already`)
  }
  await killMarked(machineMark(machine))
}

/** Starts a machine as after a reboot: with the same identity, and no running units. */
export function restartMachine(
  cluster: LocalCluster,
  machine: LocalMachine,
  programs: LocalPrograms,
  variables: Variables = {},
): StartedDaemon {
  if (markedProcesses(machineMark(machine)).length > 0) {
    throw new LabError('lab/already-up', `${machine.name} is up`, { hint: 'lose it first' })
  }
  // `var` has the units' state directories, which a reboot keeps.
  for (const name of readdirSync(machine.processFolder).filter((each) => each !== 'var'))
    rmSync(join(machine.processFolder, name), { recursive: true, force: true })
  removeProcessSecrets(machine.processFolder)
  return startMachine(cluster, machine, programs, variables)
}

/** Ends every process of a cluster and removes its folder. */
export async function takeDownLocal(folder: string): Promise<void> {
  await killMarked(clusterMark(folder))
  // A supervisor that is killed leaves the secrets of its units in shared memory.
  for (const name of existsSync(folder) ? readdirSync(folder) : []) removeProcessSecrets(join(folder, name, 'process'))
  rmSync(folder, { recursive: true, force: true })
}

/** Reads the description of an existing cluster from `cluster.json` in its folder. */
export function openLocal(folder: string): LocalCluster {
  try {
    const parsed: unknown = JSON.parse(readFileSync(join(folder, 'cluster.json'), 'utf8'))
    if (isCluster(parsed)) return parsed
  } catch (cause) {
    throw new LabError('lab/not-up', `there is no cluster in ${folder}`, { hint: 'start one: npm start', cause })
  }
  throw new LabError('lab/damaged-state', `${folder}/cluster.json does not describe a cluster`, {
    hint: 'start another: npm start',
  })
}

const isCluster = (value: unknown): value is LocalCluster =>
  typeof value === 'object' &&
  value !== null &&
  'folder' in value &&
  'machines' in value &&
  Array.isArray(value.machines)

/** The environment in which fleetctl connects to the given machine of this cluster. */
export const fleetctlEnvironment = ({ machines }: LocalCluster, { socket }: LocalMachine): Record<string, string> => ({
  ...cleanEnvironment(),
  FLEETCTL_ENDPOINT: `unix://${socket}`,
  FLEETCTL_PROCESS_DIR: machines.map(({ processFolder }) => processFolder).join(','),
})

/** The IDs of machines that a machine's fleetd lists. */
export async function listedMachines(machine: Pick<LocalMachine, 'socket'>): Promise<readonly string[]> {
  return namesIn(await fleetGet(machine, '/fleet/v1/machines'), 'machines', 'id')
}

/** IDs of the machines on which the unit is active, according to the fleetd of `asked`. */
export async function machinesRunning(asked: LocalMachine, unit: string): Promise<readonly string[]> {
  const answer = await fleetGet(asked, `/fleet/v1/state?unitName=${encodeURIComponent(unit)}`)
  return namesIn(answer, 'states', 'machineID', (state) => state['systemdActiveState'] === 'active')
}

/** fleetd's machine ID; only known once it has started. */
export const machineIdOf = (machine: LocalMachine): string => readFileSync(machineIdFile(machine), 'utf8').trim()
const machineIdFile = ({ folder }: LocalMachine): string => join(folder, 'state', 'machine-id')

/** When a machine's process manager last said that it had started the unit, in milliseconds since the Unix epoch. */
export function startedAtMs({ processFolder }: LocalMachine, unit: string): number | undefined {
  const path = join(processFolder, 'journal', unit, 'current')
  if (!existsSync(path)) return undefined
  const times = readFileSync(path, 'utf8')
    .split('\n')
    .filter((line) => line.includes(`"message":"${unit}: Started."`))
    .map((line): unknown => JSON.parse(line))
    .map((entry) => (isRecord(entry) && typeof entry['timeMs'] === 'number' ? entry['timeMs'] : undefined))
  return times.at(-1)
}

async function fleetGet({ socket }: Pick<LocalMachine, 'socket'>, path: string): Promise<unknown> {
  const { text } = await unixRequest(socket, { path })
  return JSON.parse(text)
}

function namesIn(
  answer: unknown,
  list: string,
  field: string,
  isWanted: (entry: Record<string, unknown>) => boolean = () => true,
): readonly string[] {
  const entries = isRecord(answer) ? answer[list] : undefined
  if (!Array.isArray(entries)) return []
  return entries.flatMap((entry: unknown) => {
    const name = isRecord(entry) && isWanted(entry) ? entry[field] : undefined
    return typeof name === 'string' ? [name] : []
  })
}

const isRecord = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null

const configurationOf = ({ folder }: LocalMachine): string => join(folder, 'fleet.conf')

/** The PATH of units: the folder of this `node`, then the usual system folders. */
const searchPath = `${dirname(process.execPath)}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`

/** `fleetctl cluster` gives the store's members the port after that of its clients. */
export function peerUrlOf({ storeUrl }: LocalMachine): string {
  const { hostname, port } = new URL(storeUrl)
  return `https://${hostname}:${Number(port) + 1}`
}

/** Long timeouts, because an external store shares its disk with everything else on this computer. */
const clientSettings = (storeUrl: string): readonly string[] => [
  `etcd_servers = "${storeUrl}"`,
  'etcd_request_timeout = 20',
  'agent_ttl = "30s"',
]

/** The fleetctl commands that make each machine a member, as on real machines. They add their lines to its fleet.conf. */
function trustCommands(cluster: LocalCluster, { fleetctl }: LocalPrograms, signal: AbortSignal) {
  const type = (machine: LocalMachine, words: readonly string[], input?: string): Promise<string> =>
    runOrThrow(process.execPath, [fleetctl, ...words], { env: fleetctlEnvironment(cluster, machine), input, signal })
  /** Generates the machine ID in advance, because the certificate is issued for it and fleetd must use the same. */
  const setUp = async (machine: LocalMachine, command: string, input?: string): Promise<void> => {
    mkdirSync(join(machine.folder, 'state'))
    writeFileSync(machineIdFile(machine), `${randomBytes(16).toString('hex')}\n`)
    const identity = ['--port', new URL(machine.storeUrl).port, '--machine-id', machineIdOf(machine)]
    const files = ['--config', configurationOf(machine), '--dir', machine.folder]
    await type(machine, ['cluster', command, machine.address, ...identity, ...files], input)
  }
  return {
    init: (machine: LocalMachine) => setUp(machine, 'init'),
    createToken: async (machine: LocalMachine) =>
      (await type(machine, ['token', 'create', '--store'])).split("'")[1] ?? '',
    join: (machine: LocalMachine, token: string) => setUp(machine, 'join', token),
  }
}

function renderConfiguration(
  machine: LocalMachine,
  { store, metadata, port }: { readonly store: readonly string[]; readonly metadata: string; readonly port: number },
): string {
  const { folder, name, address, socket, storeUrl, trustFolder, processFolder } = machine
  const marks = [clusterMark(dirname(folder)), machineMark(machine)]
  const variables = [
    ['PATH', searchPath],
    ['CLUSTER_STORE', storeUrl],
    ...(trustFolder === undefined ? [] : [['CLUSTER_TRUST', trustFolder]]),
    ['CLUSTER_ADDRESS', address],
    ['CLUSTER_PORT', String(port)],
    ...marks,
  ].map(([variable, value]) => `${variable}=${value}`)
  return [
    ...store,
    `public_ip = "${address}"`,
    `metadata = "${metadata}"`,
    // The machines share one host, so each has a size of its own.
    'resources = "memory=2G,cpu=200%"',
    'cluster_name = "demo"',
    `host_name = "${name}"`,
    `state_dir = "${folder}/state"`,
    `listen = "unix://${socket}"`,
    'unit_manager = "process"',
    `process_dir = "${processFolder}"`,
    `process_environment = "${variables.join(',')}"`,
    '',
  ].join('\n')
}

type Variables = Readonly<Record<string, string>>

const startMachine = (
  cluster: LocalCluster,
  machine: LocalMachine,
  programs: LocalPrograms,
  variables: Variables = {},
): StartedDaemon =>
  start(programs.fleetd, ['--config', configurationOf(machine)], join(machine.folder, 'fleetd.log'), {
    folder: cluster.folder,
    machine,
    variables,
  })

/** A started daemon: its command line, its log file, and whether it has exited. */
export type StartedDaemon = { readonly what: string; readonly logPath: string; readonly hasEnded: () => boolean }

function start(
  program: string,
  args: readonly string[],
  logPath: string,
  {
    folder,
    machine,
    variables,
  }: { readonly folder: string; readonly machine: LocalMachine; readonly variables: Variables },
): StartedDaemon {
  const marks = [clusterMark(folder), machineMark(machine)]
  const log = openSync(logPath, 'a')
  try {
    // The daemon gets its own session, so that only this process receives Ctrl-C.
    const child = spawn(process.execPath, [program, ...args], {
      cwd: folder,
      detached: true,
      stdio: ['ignore', log, log],
      env: { ...cleanEnvironment(), ...variables, ...Object.fromEntries(marks) },
    })
    let hasEnded = false
    const end = (): void => {
      hasEnded = true
    }
    child.on('error', end)
    child.on('exit', end)
    child.unref()
    return { what: `${program} ${args.join(' ')}`, logPath, hasEnded: () => hasEnded }
  } finally {
    closeSync(log)
  }
}

/**
 * Polls `look` until it returns true.
 *
 * @throws LabError `lab/command-failed` as soon as the daemon exits, or `lab/timeout`; both quote the daemon's log
 */
export async function untilUp(
  look: () => Promise<boolean>,
  what: string,
  started: StartedDaemon,
  signal: AbortSignal,
): Promise<void> {
  const seen = await until(async () => (started.hasEnded() ? 'ended' : (await look()) ? 'up' : 'not yet'), {
    what,
    timeoutMs: 60_000,
    everyMs: 25,
    is: (state) => state !== 'not yet',
    hint: () => readLogTail(started.logPath),
    signal,
  })
  if (seen === 'up') return
  throw new LabError('lab/command-failed', `${started.what} has exited`, { hint: readLogTail(started.logPath) })
}

/** The last lines of a log, to quote in an error, because the log file is deleted with the cluster's folder. */
export function readLogTail(logPath: string): string {
  try {
    return `${basename(logPath)} ends: ${readFileSync(logPath, 'utf8').trimEnd().split('\n').slice(-5).join('\n')}`
  } catch {
    return `${logPath} cannot be read`
  }
}

/**
 * This process's environment, without the variables that would configure the daemons or connect them to a service
 * manager.
 */
export const cleanEnvironment = (): Record<string, string> =>
  Object.fromEntries(
    Object.entries(process.env).flatMap(([name, value]) =>
      value === undefined || /^(FLEET|ETCD|KVD|LISTEN_|NOTIFY_SOCKET$|WATCHDOG_|NODE_OPTIONS$)/.test(name)
        ? []
        : [[name, value] as const],
    ),
  )

/** Writes `env`, `bin/` and the other files with which a user reaches the cluster from another terminal. */
function writeForPeople(cluster: LocalCluster, programs: LocalPrograms): void {
  const { folder, machines } = cluster
  writeFileSync(join(folder, 'cluster.json'), JSON.stringify(cluster))
  mkdirSync(join(folder, 'bin'))
  const script = (name: string, words: readonly string[]): void =>
    writeFileSync(join(folder, 'bin', name), `#!/bin/sh\nexec ${words.map(quoted).join(' ')} "$@"\n`, { mode: 0o755 })
  script('fleetctl', [process.execPath, programs.fleetctl])
  script('machine', [process.execPath, process.argv[1] ?? '', '--machine', folder])
  const [first] = machines
  if (first === undefined) return
  const { FLEETCTL_ENDPOINT, FLEETCTL_PROCESS_DIR } = fleetctlEnvironment(cluster, first)
  const { storeUrl, trustFolder = '' } = first
  const variables = { FLEETCTL_ENDPOINT, FLEETCTL_PROCESS_DIR, CLUSTER_STORE: storeUrl }
  const files = { cacert: 'ca.crt', cert: 'machine.crt', key: 'machine.key' }
  const curl = Object.entries(files).map(([option, file]) => `${option} = "${join(trustFolder, file)}"\n`)
  writeFileSync(join(folder, 'curlrc'), trustFolder === '' ? '' : curl.join(''))
  const lines = Object.entries(variables).map(([name, value = '']) => `export ${name}=${quoted(value)}`)
  writeFileSync(join(folder, 'env'), `${lines.join('\n')}\nexport PATH=${quoted(join(folder, 'bin'))}:"$PATH"\n`)
}

/** A word as a shell reads it literally. */
export const quoted = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`

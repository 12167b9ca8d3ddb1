/**
 * Entry point of `npm start -w apps/flanneld`: runs flanneld on this computer's network until Ctrl-C, and then removes
 * what the run has made, in the kernel and in the store.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmdirSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { createProcessIo, flagEnvVariableName, flagName, printError } from '@cluster/cli'
import { redactUrlCredentials, Secret } from '@cluster/daemon'
import { daemonFlags, environmentPrefix, subcommandFlags } from '@cluster/flanneld/flags'
import {
  buildFlanneldConfig,
  commandTable,
  connectStore,
  type FlanneldConfig,
  type FlanneldFlagValues,
  isDaemonRunning,
  queryDaemon,
  readFlags,
} from '@cluster/flanneld/parts'
import { silentLogger } from '@cluster/prelude'
import { parsePreviousSubnet, subnetKey } from '@cluster/subnet/internal'
import { LabError } from './errors.ts'
import { interruptionSignal, runInForeground } from './foreground-daemon.ts'
import { quoted } from './local-cluster.ts'
import { commandLinesOf } from './marked-processes.ts'
import { programs, repositoryFolder } from './repository.ts'

type Store = Awaited<ReturnType<typeof connectStore>>

/** One network of the run. `leasesBefore` has the keys of the leases that the store had at the start. */
type Network = {
  readonly root: string
  readonly subnetFile: string
  readonly leasesBefore: ReadonlySet<string>
  /** The configuration that this run has written, if the store had none. */
  readonly writtenConfig: string | undefined
}

const startCommand = 'sudo env "PATH=$PATH" npm start -w apps/flanneld'

/** The limit for each request to the store or the daemon, so that neither the start nor the cleanup waits for ever. */
const inTime = (): AbortSignal => AbortSignal.timeout(10_000)

const io = createProcessIo(process)
process.exitCode = await startFlanneld(process.argv.slice(2)).catch((error: unknown) => printError(io, error))

async function startFlanneld(flags: readonly string[]): Promise<number> {
  const parse = (argv: readonly string[]) => readFlags(argv, process.env, commandTable, '')
  const given = parse(flags)
  const hasEndpoints = given.kind !== 'run' || given.settings.sources.etcdEndpoints.kind !== 'default'
  const args = hasEndpoints ? flags : [...flagsForRunningFleetd(), ...flags]
  const parsed = parse(args)
  // flanneld itself answers a command, --help and a wrong flag.
  if (parsed.kind !== 'run')
    return spawnSync(process.execPath, [programs.flanneld, ...flags], { stdio: 'inherit' }).status ?? 1
  const config = buildFlanneldConfig(parsed.settings)
  await refuseExistingOverlay(config)

  await using store = await connectStore(config.store, silentLogger)
  const signal = interruptionSignal()
  const newFolders = config.networks.map(({ subnetFile }) => dirname(subnetFile)).filter((one) => !existsSync(one))
  const networks = await prepareNetworks(store, config)
  const code = await runInForeground(
    {
      program: programs.flanneld,
      args,
      readyText: async () => ((await isReady(config)) ? nextStepsText(networks) : undefined),
    },
    signal,
  )
  // Only the subnet file says which lease is ours, and the cleanup removes that file.
  const leases = networks.map(readOwnLeaseKey)
  const cleanupCode = cleanUpKernel(parsed.settings)
  if (cleanupCode !== 0) return cleanupCode
  for (const folder of new Set(newFolders))
    if (existsSync(folder) && readdirSync(folder).length === 0) rmdirSync(folder)
  try {
    for (const [index, network] of networks.entries()) await restoreStore(store, network, leases[index])
  } catch {
    // This is the usual case if the temporary fleetd was stopped first.
    io.stderr.write('the store does not answer: if it still exists, it keeps the lease until that expires\n')
  }
  const written = networks.find(({ writtenConfig }) => writtenConfig !== undefined)
  if (code !== 0 && written !== undefined) io.stderr.write(ownConfigText(config, written, store.api()))
  return code
}

function endpointsOf({ store }: FlanneldConfig): string {
  return redactUrlCredentials(store.endpoints.join(','))
}

/** The remedy for a computer on which the preset's network is in use, or whose kernel has no vxlan. */
function ownConfigText(config: FlanneldConfig, { root }: Network, api: string): string {
  const endpoints = `--endpoints=${endpointsOf(config).replaceAll(/v[23]\+/g, '')}`
  const command = api === 'v3' ? ['v3', endpoints, 'put'] : [endpoints, '--no-sync', 'set']
  const words = [programs.kvctl, ...command, `${root}/config`, renderConfig('172.29.0.0/16')]
  return `\nTo use another network or backend, write your own configuration, and start again:\n\n  ${words.map(quoted).join(' ')}\n\n`
}

function renderConfig(network: string): string {
  return JSON.stringify({ Network: network, Backend: { Type: 'vxlan' } })
}

/** Runs `flanneld cleanup` in its own session and without the terminal, so that closing the terminal cannot disturb it. */
function cleanUpKernel(settings: FlanneldFlagValues): number {
  const options = { encoding: 'utf8', detached: true, env: { ...process.env, ...globalVariables(settings) } } as const
  const { status, stdout, stderr } = spawnSync(process.execPath, [programs.flanneld, 'cleanup'], options)
  io.stdout.write(stdout.replaceAll(/^(?=.)/gm, 'cleanup: '))
  io.stderr.write(stderr.replaceAll(/^(?=.)/gm, 'cleanup: '))
  return status ?? 1
}

/**
 * The flag for the store of `npm start -w apps/fleetd`, if that runs. A store decides this computer's routes, so only
 * the processes of root and of the clone's owner count.
 */
function flagsForRunningFleetd(): readonly string[] {
  const flags = commandLinesOf([0, statSync(repositoryFolder).uid])
    .filter((words) => words.includes(programs.fleetd))
    .flatMap((words) => words.findLast((word) => word.startsWith('--store-listen='))?.split(/=(.*)/)[1] || [])
    .map((address) => `--etcd-endpoints=${address.includes('://') ? '' : 'http://'}${address}`)
  const distinct = [...new Set(flags)]
  if (distinct.length <= 1) return distinct
  throw new LabError('lab/already-up', `${distinct.length} fleetd of this clone are running, each with its own store`, {
    hint: `choose one:${distinct.map((flag) => `\n  ${startCommand} -- ${quoted(flag)}`).join('')}`,
  })
}

/** The cleanup cannot tell this run's devices and rules from those of another flannel, so there must be none. */
async function refuseExistingOverlay({ networks }: FlanneldConfig): Promise<void> {
  const devices = readFileSync('/proc/self/net/dev', 'utf8').match(/(?<=^ *)flannel[.\d]+(?=:)/gm) ?? []
  const files = [daemonFlags.subnetFile.default, ...networks.map(({ subnetFile }) => subnetFile)].filter(existsSync)
  const daemons = (await isDaemonRunning(networks, inTime())) ? ['a running flanneld'] : []
  const found = new Set([...daemons, ...devices, ...files])
  if (found.size === 0) return
  throw new LabError('lab/already-up', `this computer has an overlay network already: ${[...found].join(', ')}`, {
    hint: `nothing was changed. If you no longer need that network, stop its daemon, and run: ${startCommand} -- cleanup`,
  })
}

/** Writes a configuration for each network that has none, because flanneld would wait for it. */
async function prepareNetworks(store: Store, config: FlanneldConfig): Promise<readonly Network[]> {
  const networks: Network[] = []
  for (const [index, { name, subnetFile }] of config.networks.entries()) {
    const root = `${config.store.prefix.replace(/\/$/, '')}${name === undefined ? '' : `/${name}`}`
    const leasesBefore = await readLeaseKeys(store, root).catch((cause: unknown) => {
      throw new LabError('lab/not-up', `cannot read a store at ${endpointsOf(config)}`, {
        hint:
          'start a store in another terminal: npm start -w apps/fleetd\n' +
          `or name yours: ${startCommand} -- --etcd-endpoints=http://HOST:2379`,
        cause,
      })
    })
    const key = `${root}/config`
    const value = renderConfig(`10.${5 + index}.0.0/16`)
    // Read first, because the store's user may have no right to write this key.
    const isWritten =
      (await store.get(key, inTime())) === undefined &&
      (await store.put(key, value, { onlyIf: { kind: 'absent' }, signal: inTime() })).ok
    if (isWritten) io.stderr.write(`the store had no network configuration, so ${key} is now ${value}\n`)
    networks.push({ root, subnetFile, leasesBefore, writtenConfig: isWritten ? value : undefined })
  }
  return networks
}

async function readLeaseKeys(store: Store, root: string): Promise<ReadonlySet<string>> {
  return new Set((await store.range(`${root}/subnets`, inTime())).entries.map(({ key }) => key))
}

function readOwnLeaseKey({ root, subnetFile }: Network): string | undefined {
  const subnet = parsePreviousSubnet(existsSync(subnetFile) ? readFileSync(subnetFile, 'utf8') : '')
  return subnet.ok && subnet.value !== undefined ? `${root}/subnets/${subnetKey(subnet.value)}` : undefined
}

/** Deletes the lease and the configuration that this run has made. The configuration stays if another machine uses it. */
async function restoreStore(store: Store, network: Network, leaseKey: string | undefined): Promise<void> {
  const { root, leasesBefore, writtenConfig } = network
  const remove = async (key: string): Promise<void> => {
    await store.delete(key, { signal: inTime() })
    io.stdout.write(`cleanup: deleted ${key}\n`)
  }
  if (leaseKey !== undefined && !leasesBefore.has(leaseKey)) await remove(leaseKey)
  if (writtenConfig === undefined || (await readLeaseKeys(store, root)).size > 0) return
  if ((await store.get(`${root}/config`, inTime()))?.value === writtenConfig) await remove(`${root}/config`)
}

async function isReady({ networks }: FlanneldConfig): Promise<boolean> {
  const statuses: unknown = Reflect.get(Object(await queryDaemon(networks, '/v1/status', inTime())), 'networks')
  return Array.isArray(statuses) && statuses.every((status) => status.ready === true)
}

/** The flags that the daemon shares with its commands, as variables, so that no password is in a command line. */
function globalVariables({ values, sources }: FlanneldFlagValues): Record<string, string> {
  const given = Object.entries(sources).filter(([name, { kind }]) => kind === 'flag' && name in subcommandFlags)
  return Object.fromEntries(
    given.map(([name]) => {
      const value: unknown = Reflect.get(values, name)
      return [
        flagEnvVariableName(environmentPrefix, flagName(name)),
        value instanceof Secret ? value.reveal() : `${value}`,
      ]
    }),
  )
}

function nextStepsText(networks: readonly Network[]): string {
  const files = networks.map(
    ({ subnetFile }) => `${subnetFile}:\n\n${readFileSync(subnetFile, 'utf8').replaceAll(/^(?=.)/gm, '  ')}\n`,
  )
  return `\nflanneld has a lease, and has written ${files.join('')}It runs until Ctrl-C, which removes its device, routes, filter rules, subnet file and lease.\n\n`
}

/**
 * Which program serves a lab's store, and how it is started. Everything else in the lab, and every scenario, is the
 * same for all of them.
 */
import { LabError } from './errors.ts'
import { type LabEnvironment, machineIdentities } from './names.ts'

export const storeKinds = ['kvd', 'fleetd', 'etcd-v2', 'etcd-v3', 'machines', 'kvd-v3'] as const

/**
 * `fleetd`: a fleetd that only serves the store. `etcd-v2`, `etcd-v3`: Debian's etcd, with and without its
 * v2 API. `machines`: the machines are the store's members, and join by a token. `kvd-v3`: kvd without its v2 API.
 */
export type StoreKind = (typeof storeKinds)[number]

export type StoreProgram =
  /** `file` is the built program, with its workers beside it. */
  | { readonly kind: 'kvd' | 'kvd-v3' | 'fleetd'; readonly file: string }
  | { readonly kind: 'etcd-v2' | 'etcd-v3' | 'machines' }

/**
 * The store that the environment asks for (`CLUSTER_LAB_STORE`); kvd when it asks for none.
 *
 * @throws LabError `lab/bad-name`
 */
export const storeKind = (environment: LabEnvironment): StoreKind =>
  parseStoreKind(environment['CLUSTER_LAB_STORE'] || 'kvd')

/**
 * Parses the name of a store kind. `etcd` is an alias of `etcd-v2`.
 *
 * @throws LabError `lab/bad-name`
 */
export function parseStoreKind(word: string): StoreKind {
  const found = storeKinds.find((kind) => kind === (word === 'etcd' ? 'etcd-v2' : word))
  if (found !== undefined) return found
  throw new LabError('lab/bad-name', `"${word}" is not a store that the lab knows`, {
    hint: `choose one of ${storeKinds.join(', ')}`,
  })
}

/** Pairs a store kind with the path of its built program, if it needs one. */
export const storeProgram = (
  kind: StoreKind,
  programs: { readonly kvd: string; readonly fleetd: string },
): StoreProgram =>
  kind === 'kvd' || kind === 'kvd-v3' || kind === 'fleetd'
    ? { kind, file: programs[kind === 'fleetd' ? kind : 'kvd'] }
    : { kind }

/** The etcd API version through which this store's keys are read and written. */
export const storeApi = ({ kind }: Pick<StoreProgram, 'kind'>): 'v2' | 'v3' => (kind.endsWith('-v3') ? 'v3' : 'v2')

export type StoreLocation = {
  /** The store's working directory, which holds its unix socket (see `storeSocket`). */
  readonly folder: string
  readonly dataFolder: string
  /** The store's advertised client URL. */
  readonly url: string
}

/** Where the store answers on the host. etcd names the socket after the host and port of its unix address. */
export const storeSocket = (folder: string): string => `${folder}/localhost:2379`

/** The command that starts a store: on port 2379 of every address, and on its socket. */
export function storeCommand(program: StoreProgram, place: StoreLocation): readonly string[] {
  // Debian's etcd starts on an untested architecture only if this variable is set.
  const inFolder = ['env', `--chdir=${place.folder}`, `ETCD_UNSUPPORTED_ARCH=${process.arch}`]
  switch (program.kind) {
    case 'kvd':
      return [...inFolder, process.execPath, program.file, ...etcdFlags(place, `unix://${storeSocket(place.folder)}`)]
    case 'kvd-v3':
      return [...storeCommand({ ...program, kind: 'kvd' }, place), '--enable-v2=false']
    case 'fleetd':
      return [...inFolder, ...fleetdCommand(program.file, place)]
    case 'etcd-v2':
      return [...inFolder, 'etcd', '--enable-v2', ...etcdFlags(place, 'unix://localhost:2379')]
    case 'etcd-v3':
      return [...inFolder, 'etcd', ...etcdFlags(place, 'unix://localhost:2379')]
    case 'machines':
      return [
        process.execPath,
        '-e',
        relay,
        storeSocket(place.folder),
        `${place.folder}/../m1/state/trust`,
        ...storeMemberAddresses,
      ]
    default:
      return program satisfies never
  }
}

function etcdFlags({ dataFolder, url }: StoreLocation, socketUrl: string): readonly string[] {
  const peerUrl = url.replace(/:\d+$/, ':2380')
  return [
    '--name=store',
    `--data-dir=${dataFolder}`,
    `--listen-client-urls=http://0.0.0.0:2379,${socketUrl}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=store=${peerUrl}`,
  ]
}

/** The addresses of the store's members, for the store kind `machines`. */
const storeMemberAddresses: readonly string[] = machineIdentities(3).map(({ address }) => address)

/**
 * A relay from the store's socket to the first member that accepts the connection, so that the store has the same socket
 * in every lab. Members admit only machines, so it shows the certificate of the first one.
 */
const relay = `
const { readFileSync } = require('node:fs')
const [socket, trust, ...machines] = process.argv.slice(1)
require('node:net').createServer((incoming) => {
  let tls
  try {
    const [ca, cert, key] = ['ca.crt', 'machine.crt', 'machine.key'].map((name) => readFileSync(trust + '/' + name))
    tls = { ca, cert, key }
  } catch {
    return incoming.destroy()
  }
  const ways = machines.map((host) => require('node:tls').connect(2379, host, tls))
  for (const way of ways) {
    way.on('error', () => { if (ways.every(({ destroyed }) => destroyed)) incoming.destroy() })
    way.once('secureConnect', () => {
      for (const other of ways) if (other !== way) other.destroy()
      require('node:stream').pipeline(incoming, way, incoming, () => undefined)
    })
  }
}).listen(socket)
`

/** A script that forwards a unix socket to port 2379, because fleetd's store listens on only one address. */
const forwarder = `
const { connect, createServer } = require('node:net')
createServer((incoming) => {
  const outgoing = connect(2379, '127.0.0.1')
  require('node:stream').pipeline(incoming, outgoing, incoming, () => undefined)
}).listen(process.argv[1])
`

/**
 * The command for a fleetd that only serves the store. It uses its own key prefix, so it is not a machine of the lab's
 * cluster, and the store survives when all machines are killed.
 */
function fleetdCommand(file: string, { folder, dataFolder, url }: StoreLocation): readonly string[] {
  // The shell execs fleetd, so the parent-death signal kills the forwarder when fleetd exits.
  const script = 'setpriv --pdeathsig KILL "$1" -e "$2" "$3" & shift 3; exec "$@"'
  const flags = [
    `--store-dir=${dataFolder}`,
    '--store-listen=0.0.0.0:2379',
    '--insecure-allow-network',
    '--host-whitelist=*',
    '--etcd-key-prefix=/fleet-of-the-store',
    '--unit-manager=process',
    `--process-dir=${folder}/process`,
    `--state-dir=${folder}/state`,
    `--listen=unix://${folder}/fleet.sock`,
    `--public-ip=${new URL(url).hostname}`,
  ]
  return ['sh', '-c', script, 'sh', process.execPath, forwarder, storeSocket(folder), process.execPath, file, ...flags]
}

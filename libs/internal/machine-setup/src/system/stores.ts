/** This machine's store and an etcd, as a procedure reads and copies them. */
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { defaultSharedPrefixes, trustStoreKeyPaths } from '@cluster/auth/internal'
import { splitQuoted } from '@cluster/daemon'
import { createKeyspace, finishMigration, isMigrating, readPauseCause, switchStore } from '@cluster/fleet'
import { defaultStoreEndpoint } from '@cluster/fleet-api'
import { ensureDirectory } from '@cluster/fs'
import { readTlsFiles } from '@cluster/http'
import { isKvError, type Kv } from '@cluster/kv'
import { connectEtcd, type EtcdStore } from '@cluster/kv-client'
import { connectEtcd3 } from '@cluster/kv-client/internal'
import { openMemberStore, restoreStoreDirectory } from '@cluster/kv-server/internal'
import { assert, describeError, err, isClusterError, ok } from '@cluster/prelude'
import { defaultNetworkPrefix } from '@cluster/subnet/internal'
import {
  type EtcdCredentials,
  etcdLoginOf,
  etcdNamespace,
  readEtcdCredentials,
  resolveTrustDirectoryPaths,
} from '@cluster/trust'
import type { Answers, EtcdRequest, Facts, Machine } from '../facts.ts'
import type { SetupHost } from '../host.ts'
import { etcdServersOf, hasJoined } from '../plan/settings.ts'
import { refusalAfterGrantError, refusalError } from '../refusal.ts'

const requestTimeoutMs = 15_000
/** A store that the cluster has just left still has the registrations of its machines, for up to this long. */
const registrationLastsMs = 30_000

const keyspaceOf = ({ settings }: Machine) => createKeyspace(settings['etcd_key_prefix'])

function connectToEtcd(endpoints: readonly string[], credentials: EtcdCredentials): EtcdStore {
  const { ca, cert, key } = credentials
  const tls = { ...(ca && { ca }), ...(cert && key && { cert, key }) }
  return connectEtcd3({ endpoints, prefix: etcdNamespace, tls, ...etcdLoginOf(credentials), requestTimeoutMs })
}

/** The store that this machine's fleetd uses now. */
async function connectToOwnStore(machine: Machine): Promise<EtcdStore> {
  const { settings, paths } = machine
  const etcdServers = etcdServersOf(machine)
  if (etcdServers.length > 0) return connectToEtcd(etcdServers, await readEtcdCredentials(paths.trust))
  const files = hasJoined(machine)
    ? resolveTrustDirectoryPaths(paths.trust)
    : { caFile: settings['etcd_cafile'], certFile: settings['etcd_certfile'], keyFile: settings['etcd_keyfile'] }
  const endpoints = splitQuoted(settings['store_listen'] ?? settings['etcd_servers'] ?? '')
  return connectEtcd({
    ...(endpoints.length > 0 ? { endpoints } : { endpoints: [defaultStoreEndpoint], usesLocalStore: true }),
    tls: await readTlsFiles(files),
    username: settings['etcd_username'],
    password: settings['etcd_password'],
    requestTimeoutMs,
  })
}

/** Reads the operator's files, and tries them. It changes nothing in etcd. */
export async function observeEtcd(host: SetupHost, machine: Machine, request: EtcdRequest): Promise<Answers['etcd']> {
  const { servers, caFile, certFile, keyFile, username } = request
  const credentials: EtcdCredentials = {}
  for (const [field, path] of [
    ['ca', caFile],
    ['cert', certFile],
    ['key', keyFile],
  ] as const) {
    try {
      if (path !== undefined) credentials[field] = await readFile(path, 'utf8')
    } catch (error) {
      return err({ kind: 'unreadable-file', path: path ?? '', code: String(Object(error).code) })
    }
  }
  if (username !== undefined) credentials.user = `${username}:${await host.askSecret('etcd-password')}`
  const keyspace = keyspaceOf(machine)
  try {
    await using etcd = connectToEtcd(servers, credentials)
    await using stranger = connectToEtcd(servers, { ca: credentials.ca })
    const { entries } = await etcd.range(trustStoreKeyPaths(keyspace.trust).authority, host.signal)
    // This needs the right to write, and the key never exists.
    await etcd.delete('/any', { signal: host.signal })
    const isOpen = await stranger.get('/any', host.signal).then(
      () => true,
      () => false,
    )
    const content = entries.length === 0 ? 'none' : (await isMigrating(etcd, keyspace)) ? 'paused-cluster' : 'cluster'
    return ok({ servers, credentials, content, isOpen })
  } catch (error) {
    if (!isKvError(error)) throw error
    return err({ kind: 'etcd-unusable', reasons: describeError(error) })
  }
}

/** @throws `machine-setup/refused` unless this machine can use the etcd that a member has named */
export async function requireEtcd(
  { signal }: SetupHost,
  servers: readonly string[],
  credentials: EtcdCredentials,
): Promise<void> {
  await using etcd = connectToEtcd(servers, credentials)
  await etcd.get('/any', signal).catch((error: unknown) => {
    throw isKvError(error) ? refusalAfterGrantError({ kind: 'etcd-unusable', reasons: describeError(error) }) : error
  })
}

/**
 * Pauses the engines, and copies the cluster's keys: into the data directory of an embedded store, or without one into
 * the etcd of the request.
 *
 * @throws FleetError `fleet/store-in-use`, `fleet/migration-failed`; KvError
 */
export async function copyStore(
  { clock, signal }: SetupHost,
  { machine, etcd }: Facts,
  directory?: string,
): Promise<void> {
  await using from = await connectToOwnStore(machine)
  // A classic cluster may share its etcd with other programs, so only the keys that agents can use are copied.
  const shared = machine.settings['agent_shared_prefixes']
  const prefixes = hasJoined(machine)
    ? []
    : [defaultNetworkPrefix, ...(shared === undefined ? defaultSharedPrefixes : splitQuoted(shared))]
  const migration = { from, keyspace: keyspaceOf(machine), prefixes, keepsMembers: hasJoined(machine), clock }
  const copyTo = async (to: Kv): Promise<void> => {
    for (const untilMs = clock.monotonicMs() + registrationLastsMs; ; await clock.sleep(1000, signal)) {
      try {
        return void (await switchStore({ ...migration, to }, signal))
      } catch (error) {
        if (!isClusterError(error, 'fleet/store-in-use') || clock.monotonicMs() > untilMs) throw error
      }
    }
  }
  if (directory === undefined) {
    assert(etcd?.ok === true, 'a migration to etcd has tried it')
    await using to = connectToEtcd(etcd.value.servers, etcd.value.credentials)
    return await copyTo(to)
  }
  ensureDirectory(dirname(directory), 0o755)
  const scratch = await mkdtemp(`${directory}-`)
  try {
    await using to = await openMemberStore({ dir: scratch, threads: 'none' })
    await copyTo(to)
    // As after a restore, the store gets new IDs, and its member registers itself at its first start.
    await restoreStoreDirectory(directory, to.dump(), clock.nowMs())
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
}

/** @throws `machine-setup/refused` while machines have not registered in this machine's store; KvError */
export async function resumeEngines({ signal }: SetupHost, machine: Machine, isForced: boolean): Promise<void> {
  await using kv = await connectToOwnStore(machine)
  const result = await finishMigration({ from: kv, to: kv, keyspace: keyspaceOf(machine) }, isForced, signal)
  if (result.kind === 'finished') return
  const hasMoved = (await readPauseCause(kv, keyspaceOf(machine))) === 'moved'
  throw refusalError({ kind: 'machines-missing', machines: result.missing, hasMoved })
}

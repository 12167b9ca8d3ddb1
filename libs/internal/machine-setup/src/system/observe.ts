/** Gathers the facts that a plan asks for. Nothing here changes a file, uses up a token or starts a program. */
import { createReadStream, existsSync, readdirSync } from 'node:fs'
import { access, constants, readFile, stat } from 'node:fs/promises'
import { hostname } from 'node:os'
import { findHostAddress, hasHostAddress } from '@cluster/daemon'
import { defaultConfigFile, defaultStoreEndpoint, isFleetApiError } from '@cluster/fleet-api'
import { fetchServerCertificates, holdTcpPorts, readTlsFiles } from '@cluster/http'
import { connectEtcd2, createV2Api } from '@cluster/kv-client/internal'
import { dumpVersionMax } from '@cluster/kv-server/internal'
import { readCertificate } from '@cluster/pki'
import { readCertificateRole } from '@cluster/pki/internal'
import { err, isClusterError, ok, type Result, systemRandom, tryOrUndefined } from '@cluster/prelude'
import {
  addressInCertificate,
  askJoinEndpoint,
  type BackupSource,
  caCreatedAtMs,
  checkJoinNetwork,
  decodeBackup,
  isTokenForOtherCluster,
  openMemberHistoryFiles,
  readCaFingerprints,
  readJoinToken,
  readLocalKeyring,
  resolveTrustDirectoryPaths,
  siblingUrl,
} from '@cluster/trust'
import { match } from 'ts-pattern'
import type { Answers, Facts, Machine, Question, RequestOf, SetupRequest } from '../facts.ts'
import { parseSettings } from '../fleet-conf.ts'
import type { SetupHost } from '../host.ts'
import {
  defaultFirstPort,
  defaultPaths,
  filesBesideStore,
  kvdDataDirectory,
  memberUrls,
  trustFiles,
  urlsIn,
} from '../layout.ts'
import type { Procedure, Refused } from '../plan/plan.ts'
import { planSetup } from '../plan/setup.ts'
import type { Refusal } from '../refusal.ts'
import { previewAdmission } from './certificate.ts'
import { askFleetd, readInvocation, systemctlSucceeds } from './fleetd.ts'

/** A procedure that can run, with what it was planned from. `facts` may hold a token or a backup: do not log it. */
export type PreparedSetup = Procedure & { readonly request: SetupRequest; readonly facts: Facts }

/**
 * Observes the machine, and plans a procedure. It changes nothing, here or in the cluster.
 *
 * @throws TrustError if a member refuses or cannot be reached, or a backup cannot be used; errors of the file system
 */
export const prepareSetup = async (host: SetupHost, request: SetupRequest): Promise<PreparedSetup | Refused> =>
  await planWithAnswers(host, request, { machine: await observeMachine(host) })

/** Plans, and answers the plan's questions until it has none. */
export async function planWithAnswers(
  host: SetupHost,
  request: SetupRequest,
  facts: Facts,
): Promise<PreparedSetup | Refused> {
  const plan = planSetup(request, facts)
  if (plan.kind !== 'question') return plan.kind === 'refused' ? plan : { ...plan, request, facts }
  const answer = await observe(host, facts, plan.question)
  host.signal.throwIfAborted()
  return await planWithAnswers(host, request, { ...facts, ...answer })
}

/** The text of a file; undefined if it does not exist. */
export const readIfPresent = (path: string): Promise<string | undefined> =>
  readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOENT' ? undefined : Promise.reject(error),
  )

export async function observeMachine(host: SetupHost): Promise<Machine> {
  const { configFile, machineId, root = '' } = host
  const settings = parseSettings((await readIfPresent(configFile)) ?? '')
  const defaults = defaultPaths(host.stateDirectory)
  const trust = settings['trust_dir'] ?? defaults.trust
  const store = settings['store_dir'] ?? defaults.store
  const files = resolveTrustDirectoryPaths(trust)
  const isManaged = configFile === `${root}${defaultConfigFile}` && existsSync(`${root}/run/systemd/system`)
  const holds = async (...args: readonly string[]) => isManaged && (await systemctlSucceeds(host, ...args))
  const peers = await readIfPresent(filesBesideStore(store, trust).peers)
  const pem = await readIfPresent(files.certFile)
  const certificate = tryOrUndefined(() => readCertificate(pem ?? ''))
  const history = openMemberHistoryFiles(store)
  const [saved, witness] = [await history.saved.read(), (await history.fence.read())?.witness]
  return {
    id: machineId.given || settings['machine_id'] || machineId.own || '',
    hostName: settings['host_name'] || hostname(),
    configFile,
    settings,
    paths: { trust, store, auditLog: settings['audit_log'] ?? defaults.auditLog },
    port: host.port || Number(/:(\d+)\/?$/.exec(settings['store_listen'] ?? '')?.[1] ?? defaultFirstPort),
    hasStoreData: existsSync(store) && readdirSync(store).some((name) => !name.startsWith('.')),
    saved: {
      peers: peers === undefined ? undefined : urlsIn(peers),
      clients: urlsIn(await readIfPresent(trustFiles(trust).storeMembers)),
    },
    storeMemberIds: saved?.position.members.map(({ id }) => id),
    fence: witness && {
      peers: witness.position.members.map(({ peerUrl }) => peerUrl),
      authorities: witness.authorities,
    },
    hasSeenStore: existsSync(trustFiles(trust).storeHistory),
    certificate:
      pem === undefined
        ? undefined
        : {
            ...(certificate && {
              holder: readCertificateRole(certificate)?.holder,
              address: addressInCertificate(certificate),
            }),
          },
    authorities: await readCaFingerprints(files),
    isManaged,
    isFleetdActive: await holds('is-active', 'fleetd.service'),
    kvd: {
      isActive: await holds('is-active', 'kvd.service'),
      isEnabled: await holds('is-enabled', 'kvd.service'),
      hasData: existsSync(`${root}${kvdDataDirectory}`),
    },
  }
}

function observe(host: SetupHost, facts: Facts, question: Question): Promise<Partial<Answers>> {
  const { machine } = facts
  const files = resolveTrustDirectoryPaths(machine.paths.trust)
  return match(question)
    .returnType<Promise<Partial<Answers>>>()
    .with({ kind: 'address' }, async (options) => {
      const found = await findHostAddress(options)
      if (!found.ok) return { address: err({ kind: 'address', problem: found.error }) }
      return { address: ok(found.value.address), passedOver: found.value.passedOver }
    })
    .with({ kind: 'keptAddress' }, async ({ candidates }) => {
      const isOwn = await Promise.all(candidates.map(hasHostAddress))
      return { keptAddress: candidates[isOwn.indexOf(true)] ?? null }
    })
    .with({ kind: 'kvdMembers' }, async () => ({ kvdMembers: await countKvdMembers() }))
    .with({ kind: 'etcd' }, async ({ request }) => ({
      etcd: await (await import('./stores.ts')).observeEtcd(host, machine, request),
    }))
    .with({ kind: 'takenPorts' }, async ({ address, ports }) => {
      await using held = await holdTcpPorts(address, ports)
      return { takenPorts: Array.from(held.failures, ([port, code]) => ({ port, code })) }
    })
    .with({ kind: 'keptOut' }, async () => ({ keptOut: await readKeptOut(host) }))
    .with({ kind: 'token' }, async () => ({ token: readJoinToken(await host.askSecret('token')) }))
    .with({ kind: 'isForeignToken' }, async ({ token, localAddress }) => {
      const isForeign = (fingerprints: readonly string[] = []) =>
        isTokenForOtherCluster(files, { fingerprints }, host.clock.nowMs())
      // A restored cluster may have replaced its CA again, by one that this machine has never seen.
      const askHistory = async () =>
        (await askJoinEndpoint({ ...token, localAddress }).catch(() => undefined))?.caHistory
      return { isForeignToken: (await isForeign(token.fingerprints)) && (await isForeign(await askHistory())) }
    })
    .with({ kind: 'check' }, async ({ token, localAddress }) => {
      const check = await askJoinEndpoint({ ...token, localAddress })
      return { check: { ...check, skewMs: Math.abs(check.nowMs - host.clock.nowMs()) } }
    })
    .with({ kind: 'unusablePorts' }, async ({ token, localAddress, address, ports, acceptsUsedPorts }) => {
      await using held = await holdTcpPorts(address, ports)
      const unusablePorts = [...held.failures].flatMap(([port, code]) =>
        code === 'EADDRINUSE' && acceptsUsedPorts ? [] : { port, code },
      )
      const daemonPorts = [...held.failures.keys()]
      if (unusablePorts.length === 0) await checkJoinNetwork({ ...token, localAddress }, ports, daemonPorts)
      return { unusablePorts }
    })
    .with({ kind: 'admission' }, async ({ application }) => ({
      admission: await previewAdmission(host, facts, application),
    }))
    .with({ kind: 'backup' }, async ({ request }) => ({ backup: await readBackup(host, machine, request) }))
    .with({ kind: 'liveMembers' }, async ({ addresses, machines }) => {
      const holders = await Promise.all(
        addresses.map((address) => readHolderAt(memberUrls(address, machine.port).join)),
      )
      return { liveMembers: addresses.filter((_, at) => machines.includes(holders[at] ?? '')) }
    })
    .with({ kind: 'quorum' }, async ({ peers }) => ({ quorum: await observeQuorum(host, machine, peers) }))
    .with({ kind: 'holderAtOldAddress' }, async ({ url }) => ({ holderAtOldAddress: await readHolderAt(url, machine) }))
    .with({ kind: 'missingCaKey' }, async () => ({
      missingCaKey: (await readLocalKeyring(files)) ? null : files.authorityFile,
    }))
    .exhaustive()
}

async function countKvdMembers(): Promise<number> {
  await using api = createV2Api({
    endpoints: [defaultStoreEndpoint],
    usesLocalStore: true,
    requestTimeoutMs: 15_000,
    random: systemRandom,
  })
  return (await api.members.list()).length
}

async function readKeptOut(host: SetupHost): Promise<Answers['keptOut']> {
  const answer = await askFleetd(host, (fleet) =>
    fleet.engine(host.signal).then(
      () => undefined,
      (error: unknown) => (isFleetApiError(error) ? error.answer : undefined),
    ),
  )
  const [message = '', ...remedy] = answer?.reasons ?? []
  return answer?.code === 'fleet/machine-id-in-use' ? { message, remedy: remedy.join('; ') } : null
}

const readOwnTls = ({ paths }: Machine) => readTlsFiles(resolveTrustDirectoryPaths(paths.trust))

/** The ID in the certificate that a listener presents. A peer port needs the certificate of the `caller`. */
async function readHolderAt(url: string, caller?: Machine): Promise<string | null> {
  const tls = (caller && (await readOwnTls(caller).catch(() => undefined))) ?? {}
  const [presented] = await fetchServerCertificates(url, { tls, timeoutMs: 3000 }).catch(() => [])
  return (presented && readCertificateRole(readCertificate(presented))?.holder) ?? null
}

const readOrRefuse = <Value>(path: string, read: (path: string) => Promise<Value>): Promise<Result<Value, Refusal>> =>
  read(path).then(ok, (error: NodeJS.ErrnoException) =>
    error.code === 'EACCES' ? Promise.reject(error) : err({ kind: 'unreadable-file', path, code: String(error.code) }),
  )

/** A backup is read more than once, so the content of a pipe is kept in memory. */
async function openBackup(path: string): Promise<BackupSource> {
  if ((await stat(path)).isFile()) {
    await access(path, constants.R_OK)
    return () => createReadStream(path)
  }
  const chunks: Buffer[] = await createReadStream(path).toArray()
  return () => chunks
}

async function readBackup(
  { askSecret, clock }: SetupHost,
  { paths }: Machine,
  { backupFile, keyFile, allowsOldKey = false }: RequestOf<'restore'>,
): Promise<Answers['backup']> {
  const source = await readOrRefuse(backupFile, openBackup)
  if (!source.ok) return source
  const decode = async (key: string): Promise<Answers['backup']> => {
    const backup = await decodeBackup(source.value, key, dumpVersionMax, { allowsOldKey })
    const [first, newest = first] = backup.keyring.authorities
    return ok({ ...backup, caAgeMs: clock.nowMs() - caCreatedAtMs(newest.certificate) })
  }
  if (keyFile !== undefined) {
    const key = await readOrRefuse(keyFile, (path) => readFile(path, 'utf8'))
    return key.ok ? await decode(key.value) : key
  }
  // Damaged files may be the reason for the restore.
  const ownKey = (await readLocalKeyring(resolveTrustDirectoryPaths(paths.trust)).catch(() => undefined))?.backupKey
  const ignoreUnreadable = (error: unknown) =>
    isClusterError(error, 'trust/bad-backup') ? undefined : Promise.reject(error)
  const own = ownKey === undefined ? undefined : await decode(ownKey).catch(ignoreUnreadable)
  return own ?? (await decode(await askSecret('backup-key')))
}

const quorumReadMs = 5000

async function observeQuorum(host: SetupHost, machine: Machine, peers: readonly string[]): Promise<Answers['quorum']> {
  const { signal } = host
  const { settings, isManaged } = machine
  const readAt = async (peerUrl: string): Promise<boolean> => {
    await using kv = connectEtcd2({
      endpoints: [siblingUrl(peerUrl, 'peer', 'client')],
      tls: await readOwnTls(machine),
      username: settings['etcd_username'],
      password: settings['etcd_password'],
      requestTimeoutMs: quorumReadMs,
    })
    await kv.get('/any', AbortSignal.any([signal, AbortSignal.timeout(quorumReadMs)]))
    return true
  }
  // Asking a fleetd that is stopped would start it by its socket.
  const isRunning = isManaged && (machine.isFleetdActive || (await readInvocation(host)) !== '')
  const signs = await Promise.all([
    isRunning && askFleetd(host, async (fleet) => (await fleet.store(signal)).mayFail >= 0),
    Promise.any(peers.map(readAt)).catch(() => false),
  ])
  if (signs.includes(true)) return 'present'
  if (!isManaged || isRunning) return 'absent'
  const holders = await Promise.all(peers.map((url) => readHolderAt(url, machine)))
  const answering = holders.filter((holder) => holder !== null).length
  return answering > 0 && answering + 1 > (peers.length + 1) / 2 ? 'with-this-member' : 'absent'
}

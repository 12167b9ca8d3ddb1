/** Entry point of kvd: flags, configuration, server, signals and exit codes. */
import { existsSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createProcessIo } from '@cluster/cli'
import {
  createLogger,
  createProcessMetrics,
  createSystemdNotifier,
  type DaemonLifecycle,
  nodeProcessControl,
  type ProcessControl,
  runDaemon,
} from '@cluster/daemon'
import { ensureDirectory } from '@cluster/fs'
import { fileDescriptorsMax } from '@cluster/http'
import type { Server } from '@cluster/kv-server/internal'
import { hasRaftLog } from '@cluster/kv-server/internal'
import { ClusterError, describeError, isClusterError, type Logger, systemClock } from '@cluster/prelude'
import { composeKvd } from './compose.ts'
import { type KvdConfig, parseKvdConfig } from './config.ts'
import { createEtcdLog, type EtcdLogger } from './etcd-log.ts'
import { readFlags } from './flags.ts'
import { disablePretenuring } from './v8-tuning.ts'
import { versionText } from './version.ts'

type KvdLog = Logger & Pick<EtcdLogger, 'say' | 'setDebug'>

// Created first: from here on, a log that cannot be written does not end the process.
const io = createProcessIo(process)
const startLog = createEtcdLog({ isDebug: false, nowMs: Date.now, write: (line) => void process.stderr.write(line) })

async function logOf({ logFormat, isDebug }: KvdConfig): Promise<KvdLog> {
  if (logFormat === 'etcd') {
    startLog.setDebug(isDebug)
    return startLog
  }
  const log = await createLogger({ name: 'kvd', level: isDebug ? 'debug' : 'info', format: logFormat })
  const levels = { C: log.error, E: log.error, W: log.warn, N: log.info, I: log.info, D: log.debug }
  return {
    ...log,
    setDebug: (isOn) => log.setLevel(isOn ? 'debug' : 'info'),
    say: (level, text) => levels[level](text),
  }
}

type EndingHost = ProcessControl & { readonly askedBy: () => string | undefined }

/**
 * A process host that exits as etcd does, by re-raising the signal that stopped it, so that the parent sees the cause.
 * PID 1 of a container cannot be killed by its own signal, and exits with 0.
 */
const endingBySignal = (): EndingHost => {
  let asked: string | undefined
  return {
    askedBy: () => asked,
    ...nodeProcessControl,
    listen: (handlers) =>
      nodeProcessControl.listen({
        ...handlers,
        terminate: (name) => {
          asked ??= name
          handlers.terminate(name)
        },
      }),
    finish: (code) => {
      nodeProcessControl.finish(code)
      if (code !== 0 || asked === undefined || process.pid === 1) return
      process.removeAllListeners(asked)
      process.kill(process.pid, asked)
    },
  }
}

/** Logs why kvd cannot go on, and sets the exit code. */
function failWith(level: 'C' | 'E', ...lines: readonly string[]): void {
  for (const line of lines) startLog.say(level, `etcdmain: ${line}`)
  process.exitCode = 1
}

async function main(): Promise<void> {
  const outcome = readFlags(process.argv.slice(2), process.env, versionText(process))
  if (outcome.kind === 'print') return io.stdout.write(outcome.text)
  if (outcome.kind === 'refused') return failWith('C', outcome.message)
  if (outcome.kind === 'usage') {
    process.stderr.write(`${outcome.message}\n${outcome.remedy}\n`)
    process.exitCode = 2
    return
  }
  const read = parseKvdConfig(outcome.settings, hasRaftLog)
  if (!read.ok) return failWith('E', `error verifying flags, ${read.error}. See 'kvd --help'.`)
  const config = read.value
  const log = await logOf(config)
  for (const { level, text } of outcome.notes) log.say(level === 'warn' ? 'W' : 'I', `flags: ${text}`)
  for (const warning of config.warnings) log.say('W', `etcdmain: ${warning}`)
  const host = endingBySignal()
  await runDaemon({
    name: 'kvd',
    log,
    host,
    main: (context) => serve(config, log, host, context).catch((error: unknown) => endIfRemoved(error, log)),
  })
}

/**
 * A removed member exits successfully, as in etcd, so that systemd does not restart it in a loop (docs/rules/etcd-v2.md
 * §5.2).
 */
function endIfRemoved(error: unknown, log: KvdLog): void {
  if (!isClusterError(error, 'kv-server/removed')) throw error
  log.say('E', 'etcdserver: the member has been permanently removed from the cluster')
  // etcd always advises deleting the data. kvd's hint does so only if the member's own log confirms the removal.
  log.say('I', `etcdserver: ${error.hint}`)
}

async function serve(config: KvdConfig, log: KvdLog, host: EndingHost, context: DaemonLifecycle): Promise<void> {
  const { signal, onClose } = context
  const metrics = await createProcessMetrics()
  const notifier = createSystemdNotifier({ environment: process.env, pid: process.pid, clock: systemClock, log })
  let fail: (error: Error) => void = () => undefined
  const failed = new Promise<never>((_, reject) => {
    fail = reject
  })
  failed.catch(() => undefined)
  const stopped = new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve(), { once: true }))
  log.say('I', `etcdmain: data dir = ${config.dataDirectory}`)
  await convertIfFromEtcd(config.dataDirectory, log)
  makeWayTo(config.dataDirectory)
  const server = await composeKvd(config, {
    log,
    metrics,
    clock: systemClock,
    workerFile: join(dirname(realpathSync(process.argv[1] ?? '')), 'kvd-worker.cjs'),
    processFacts: {
      commandLine: process.argv,
      fileDescriptorsMax: fileDescriptorsMax() ?? 0,
      memory: () => ({ ...process.memoryUsage() }),
    },
    setDebug: log.setDebug,
    signal,
    onFatal: fail,
  })
  // Like etcd, abort in-flight requests after a short grace period: clients retry, or ask another member.
  onClose('the store', () => server.close(200))
  if ('replica' in server) announce(config, server, log)
  const who = 'replica' in server ? 'etcdmain' : 'etcdmain: proxy'
  for (const url of config.listenClientUrls) log.say('I', `${who}: listening for client requests on ${url}`)
  log.say('I', 'embed: ready to serve client requests')
  disablePretenuring()
  await notifier.ready()
  await Promise.race([stopped, failed])
  log.say('N', `osutil: received ${signalTexts[host.askedBy() ?? ''] ?? 'terminated'} signal, shutting down...`)
  await notifier.stopping()
}

/** Go's names for the signals. */
const signalTexts: Readonly<Record<string, string>> = { SIGINT: 'interrupt', SIGHUP: 'hangup' }

type KvdErrorCode =
  /** The parent folder of the data directory cannot be created. */
  'kvd/data-directory'

/** Converts what `etcdutl snapshot restore` has written. Any other directory in etcd's format is refused. */
async function convertIfFromEtcd(dataDirectory: string, log: KvdLog): Promise<void> {
  if (!existsSync(join(dataDirectory, 'member/wal'))) return
  const { convertRestoredDirectory } = await import('./etcd-directory.ts')
  const original = await convertRestoredDirectory(dataDirectory, systemClock.nowMs())
  log.info('the snapshot that etcdutl has restored is converted', { hint: `you can delete ${original}` })
}

/** Creates the parents of the data directory, as etcd does. */
function makeWayTo(dataDirectory: string): void {
  try {
    ensureDirectory(dirname(dataDirectory), 0o700)
  } catch (cause) {
    const message = `cannot create the parent folder of the data directory ${dataDirectory}`
    const hint = 'choose another --data-dir, or check the permissions'
    throw new ClusterError<KvdErrorCode>('kvd/data-directory', message, { hint, cause })
  }
}

/** Logs the start-up lines that scripts and test rigs wait for (docs/rules/etcd-v2.md §6). */
function announce(config: KvdConfig, { replica, restoredIndex }: Server, log: KvdLog): void {
  const { status, appliedTerm: term } = replica
  const { memberId, clusterId, leaderId = memberId } = status
  log.say('I', `etcdserver: starting member ${memberId} in cluster ${clusterId}`)
  log.say('I', `raft.node: ${memberId} elected leader ${leaderId} at term ${term}`)
  // Imitate etcd, which logs the first line if it replays the cluster version from its log, and the second if it loads
  // a snapshot. A kvd that joined has a snapshot early, so the index is compared with --snapshot-count.
  if (restoredIndex < config.snapshotCount) log.say('N', 'etcdserver: set the initial cluster version to 2.3')
  else log.say('I', 'etcdserver: set the cluster version to 2.3 from store')
  const urls = config.advertiseClientUrls.join(' ')
  log.say('I', `etcdserver: published {Name:${config.name} ClientURLs:[${urls}]} to cluster ${clusterId}`)
}

main().catch((error: unknown) => failWith('C', ...describeError(error)))

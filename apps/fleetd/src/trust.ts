/** Wires `@cluster/trust` into fleetd. This file is loaded only when `trust_dir` is set. */

import { DaemonError } from '@cluster/daemon'
import { createKeyspace } from '@cluster/fleet'
import { type Handler, jsonResponse, serve } from '@cluster/http'
import type { Kv } from '@cluster/kv'
import { systemClock as clock, systemRandom as random } from '@cluster/prelude/system'
import { createJoinHandler, listCertificateExpiries, TrustError, type TrustManager } from '@cluster/trust'
import { openTrustManager, resolveTrustDirectoryPaths } from '@cluster/trust/files'
import { badConfigError, type FleetdConfig } from './config.ts'
import {
  advertisedClientUrls,
  allowedHostHeaders,
  chooseStoreListener,
  type LifecycleAndLoggers,
  loadListenerTlsOptions,
  parseListener,
} from './listeners.ts'

/** Uses the files in `trust_dir` as defaults for the TLS options (`api_*`, `etcd_*`) that are not set. */
export function withTrustDirTlsDefaults(config: FleetdConfig): FleetdConfig {
  const { certFile, keyFile, caFile, crlFile } = resolveTrustDirectoryPaths(config.trustDir)
  const hasOwn = config.apiCertfile !== ''
  return {
    ...config,
    ...(hasOwn ? {} : { apiCertfile: certFile, apiKeyfile: keyFile, apiCafile: caFile, apiCrlfile: crlFile }),
    ...(config.etcdCertfile === '' ? { etcdCertfile: certFile, etcdKeyfile: keyFile } : {}),
    etcdCafile: config.etcdCafile === '' ? caFile : config.etcdCafile,
  }
}

/**
 * Opens `trust_dir`, and the join endpoint if one is configured.
 *
 * @throws DaemonError `daemon/bad-config`; PkiError for files that cannot be used
 */
export async function openMachineCertificates(config: FleetdConfig, machine: string, wiring: LifecycleAndLoggers) {
  const common = { machine, lifetimeMs: config.certificateLife, clock }
  const options = { ...common, random, log: wiring.log }
  const manager = await openTrustManager(config.trustDir, options).catch((error: unknown) => {
    throw error instanceof TrustError ? badConfigError(error.message, error.hint) : error
  })
  let api = notStartedApi
  if (config.joinListen !== '') await serveJoins(config, manager, (request) => api(request), wiring)
  const keyspace = createKeyspace(config.etcdKeyPrefix)
  const prefix = keyspace.trust
  return {
    renewUntil: manager.renewUntil,
    /** Serves fleet's API on the join port from now on. */
    serveApi(handler: Handler): void {
      api = handler
    },
    run(kv: Kv, signal: AbortSignal): Promise<void> {
      const isPresent = async (id: string) => (await kv.get(keyspace.machine(id), signal)) !== undefined
      return manager.run({ kv, prefix, isPresent }, signal)
    },
    certificates: (kv: Kv) => (signal: AbortSignal) =>
      listCertificateExpiries({ ...common, kv, prefix, storage: manager.storage }, signal),
  }
}

const notStartedApi: Handler = () => jsonResponse(503, { error: { code: 503, message: 'fleetd is starting' } })

/**
 * Serves `/join` and the paths below it, and passes all other requests to the API. The port asks for no client
 * certificate, so the API requires a token or a password there, also while access control is off.
 */
async function serveJoins(
  config: FleetdConfig,
  { authority, storage }: TrustManager,
  api: Handler,
  wiring: LifecycleAndLoggers,
): Promise<void> {
  const { audit, onClose, log } = wiring
  const { isSecure, ...listen } = parseListener('join_listen', config.joinListen, config)
  if (isSecure !== true) throw unusableJoinListen('it does not begin with https://')
  if (authority === undefined) throw unusableJoinListen(`the authority is not in ${config.trustDir}`)
  const [url = config.storeListen] = (await advertisedClientUrls(chooseStoreListener(config), config)) ?? []
  const join = createJoinHandler({ authority, storage, store: [url], lifetimeMs: config.certificateLife, audit })
  const handler: Handler = (request) => (/^\/join(\/|$)/.test(request.path) ? join(request) : api(request))
  const tls = await loadListenerTlsOptions(config, { clientAuth: 'none' })
  const listener = await serve(handler, { listen, tls, access: allowedHostHeaders(config), log })
  onClose('join port', () => listener.close(1000))
  log.info('machines can join', { address: listener.url })
}

const unusableJoinListen = (reason: string): DaemonError =>
  new DaemonError('daemon/bad-config', `join_listen cannot be used: ${reason}`, {
    hint: 'machines join where "fleetctl cluster init" was run; remove join_listen elsewhere',
  })

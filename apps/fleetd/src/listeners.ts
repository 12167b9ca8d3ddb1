/** The addresses on which fleetd listens, and their TLS options. */
import { existsSync, fstatSync, readFileSync, realpathSync } from 'node:fs'
import type { DaemonLifecycle } from '@cluster/daemon'
import { type AuditEntry, assertLocalListener } from '@cluster/fleet'
import { consolePath } from '@cluster/fleet-api'
import {
  type AllowedHostsAndOrigins,
  HttpError,
  type HttpListener,
  type ListenAddress,
  parseListenAddress,
  readReloadableTlsFiles,
  renderListenAddress,
  type ServerTls,
  serve,
  socketActivationSockets,
  tlsWarnings,
} from '@cluster/http'
import type { Clock, Logger } from '@cluster/prelude'
import { joinHostPort } from '@cluster/prelude'
import { createApiGate } from './api-gate.ts'
import type { FleetdConfig } from './config.ts'

/** The shutdown hooks and logs that all parts of the daemon share. */
export type LifecycleAndLoggers = DaemonLifecycle & {
  readonly log: Logger
  readonly audit: ((entry: AuditEntry) => void) | undefined
}

const defaultListener: ListenAddress = { kind: 'unix', path: '/run/fleet.sock', mode: 0o660 }

/** A listen address. `isSecure` is set for https. */
export type FleetdListener = ListenAddress & { readonly isSecure?: true }

type ListenerConfig = Pick<FleetdConfig, 'insecureAllowNetwork'> &
  Partial<Pick<FleetdConfig, 'apiCertfile' | 'apiCafile'>>

/**
 * The API's listeners: sockets from systemd's socket activation, and those in `listen`. Without either,
 * /run/fleet.sock.
 *
 * @throws HttpError `http/invalid-address`
 * @throws FleetError `fleet/insecure-listener`
 */
export function chooseListeners(
  { listen, ...config }: ListenerConfig & Pick<FleetdConfig, 'listen'>,
  { environment, pid }: { readonly environment: NodeJS.ProcessEnv; readonly pid: number },
): readonly FleetdListener[] {
  const configured = listen.map((text) => parseListener('listen', text, config))
  const chosen = [...socketActivationSockets(environment, pid), ...configured]
  return chosen.length === 0 ? [defaultListener] : chosen
}

/**
 * The client listener of the embedded store, if one is configured. A new store has no authentication, so the listener
 * must be secured like the API.
 *
 * @throws HttpError `http/invalid-address`
 * @throws FleetError `fleet/insecure-listener`
 */
export const chooseStoreListener = (config: ListenerConfig & Pick<FleetdConfig, 'storeListen'>) =>
  config.storeListen === '' ? undefined : parseListener('store_listen', config.storeListen, config)

export function parseListener(option: string, text: string, config: ListenerConfig): FleetdListener {
  const { insecureAllowNetwork, apiCertfile = '', apiCafile = '' } = config
  const invalid = (reason: string, hint: string): HttpError =>
    new HttpError('http/invalid-address', `${option}: ${JSON.stringify(text)}: ${reason}`, { hint })
  const [, scheme, place = text] = /^(https?):\/\/([^/]*)\/?$/.exec(text) ?? []
  const address = parseListenAddress(place)
  if (!address.ok)
    throw invalid(address.error.reason, 'expected 127.0.0.1:49153, https://10.0.0.1:49153 or unix:///run/fleet.sock')
  const isSecure = scheme === 'https'
  if (isSecure && apiCertfile === '')
    throw invalid('there is no certificate for it', 'set api_certfile and api_keyfile')
  // A listener on the network must authenticate its clients. The API and the join endpoint accept tokens; the store
  // needs client certificates.
  const isGuarded = isSecure && (['listen', 'join_listen'].includes(option) || apiCafile !== '')
  if (!insecureAllowNetwork && !isGuarded) assertLocalListener(address.value)
  return isSecure ? { ...address.value, isSecure } : address.value
}

/** The TLS options of a listener: all of them use the `api_*` files, and differ in the clients that they accept. */
export const loadListenerTlsOptions = async (
  { apiCertfile, apiKeyfile, apiCafile, apiCrlfile }: FleetdConfig,
  clients: Pick<ServerTls, 'clientAuth' | 'allowedClients'>,
): Promise<ServerTls> => ({
  ...(await readReloadableTlsFiles({
    certFile: apiCertfile || undefined,
    keyFile: apiKeyfile || undefined,
    caFile: apiCafile || undefined,
    crlFile: apiCrlfile || undefined,
  })),
  ...clients,
})

/** The hosts of the https listeners, which the server certificate should cover. */
const dialledNames = (listeners: readonly FleetdListener[]): readonly string[] =>
  listeners.flatMap((one) =>
    one.isSecure === true && one.kind === 'tcp' && !['0.0.0.0', '::'].includes(one.host) ? [one.host] : [],
  )

/** The Host header check of all listeners. Other sites may only link to the console. */
export const allowedHostHeaders = ({ hostWhitelist }: Pick<FleetdConfig, 'hostWhitelist'>): AllowedHostsAndOrigins => ({
  hosts: hostWhitelist,
  hostsEverywhere: hostWhitelist.length > 0,
  publicPaths: [consolePath],
  settings: { hosts: 'host_whitelist' },
})

/**
 * The advertised client URL of an embedded store that listens on a wildcard address, which other machines cannot
 * connect to. Undefined for other listeners.
 */
export function advertisedClientUrls(
  listen: FleetdListener | undefined,
  { publicIp }: Pick<FleetdConfig, 'publicIp'>,
): readonly string[] | undefined {
  if (listen?.kind !== 'tcp' || !['0.0.0.0', '::'].includes(listen.host)) return undefined
  return publicIp === ''
    ? undefined
    : [`http${listen.isSecure === true ? 's' : ''}://${joinHostPort(publicIp, listen.port)}`]
}

/** Resolves symbolic links, because /var/run/fleet.sock is /run/fleet.sock. */
const canonicalAddress = (address: ListenAddress): string =>
  address.kind === 'unix' && existsSync(address.path) ? realpathSync(address.path) : renderListenAddress(address)

/** The address of a socket from systemd. Node reports none for a unix socket, so its path comes from the kernel's table. */
function activatedAddress(fd: number, reported: ListenAddress): ListenAddress {
  if (reported.kind !== 'fd') return reported
  const path = new RegExp(` ${fstatSync(fd).ino} (/.*)$`, 'm').exec(readFileSync('/proc/self/net/unix', 'utf8'))?.[1]
  return path === undefined ? reported : { kind: 'unix', path }
}

/** How long a fleetd that has failed to start answers with the reason, before it exits and systemd starts it again. */
const explainFailureMs = 3000

/**
 * Serves the gate on the sockets from systemd. Call it first of all, because clients may be waiting there already.
 *
 * @throws the errors of `serve`
 */
export async function openActivatedSockets(
  { environment, pid }: { readonly environment: NodeJS.ProcessEnv; readonly pid: number },
  config: Pick<FleetdConfig, 'hostWhitelist'>,
  log: Logger,
) {
  const gate = createApiGate()
  const listeners = new Map<number, HttpListener>()
  for (const listen of socketActivationSockets(environment, pid))
    listeners.set(listen.fd, await serve(gate.handler, { listen, access: allowedHostHeaders(config), log }))
  return {
    gate,
    /** By file descriptor. `serveApi` takes them over. */
    listeners,
    /** Tells clients for a few seconds why the start has failed, closes the sockets, and throws the error. */
    async failWith(error: unknown, clock: Pick<Clock, 'sleep'>, signal?: AbortSignal): Promise<never> {
      gate.setObstacle('start', error)
      if (listeners.size > 0) await clock.sleep(explainFailureMs, signal)
      await Promise.all([...listeners.values()].map((listener) => listener.close(1000)))
      throw error
    },
  }
}

export type ActivatedSockets = Awaited<ReturnType<typeof openActivatedSockets>>

/** Serves the gate on all listeners until shutdown. */
export async function serveApi(
  { gate, listeners: opened }: ActivatedSockets,
  listeners: readonly FleetdListener[],
  config: FleetdConfig & Pick<ServerTls, 'clientAuth'>,
  { onClose, log }: LifecycleAndLoggers,
): Promise<void> {
  if (listeners.some(({ isSecure }) => isSecure)) {
    const files = { certFile: config.apiCertfile, keyFile: config.apiKeyfile }
    for (const warning of await tlsWarnings(files, dialledNames(listeners), Date.now())) log.warn(warning)
  }
  const activated = new Set<string>()
  for (const { isSecure, ...listen } of listeners) {
    // A socket from systemd counts as the entry of `listen` with its address. It has no TLS, so not as an https entry.
    if (!isSecure && activated.has(canonicalAddress(listen))) continue
    const tls = isSecure && (await loadListenerTlsOptions(config, { clientAuth: config.clientAuth }))
    const listener =
      (listen.kind === 'fd' ? opened.get(listen.fd) : undefined) ??
      (await serve(gate.handler, { listen, tls, access: allowedHostHeaders(config), log }))
    if (listen.kind === 'fd') activated.add(canonicalAddress(activatedAddress(listen.fd, listener.address)))
    onClose(`listener ${renderListenAddress(listen)}`, () => listener.close(1000))
    log.info('the API listens', { address: tls === undefined ? renderListenAddress(listener.address) : listener.url })
  }
}

/**
 * Builds the running daemon from its configuration: creates the adapters, passes them to the service, and closes them
 * in reverse order.
 */

import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { createProcessMetrics, createSystemdNotifier, type DaemonLifecycle, ownAddresses } from '@cluster/daemon'
import { createFlannel, createOtherApiGuard, type FlannelOptions, runNetworks } from '@cluster/flannel'
import { ensureDirectory } from '@cluster/fs'
import { serve } from '@cluster/http'
import { splitApiPrefix, withApiPrefix } from '@cluster/kv-client/internal'
import { isClusterError, type Logger, silentLogger, systemClock } from '@cluster/prelude'
import type { FlanneldConfig, NetworkSubnetFile } from './config.ts'
import { connectStore } from './connect-store.ts'
import { type ControlHandlerOptions, createControlHandler, createHealthHandler } from './control.ts'
import { FlanneldError } from './errors.ts'
import { createInterfaceFinder, externalDeadlineMs } from './external.ts'
import { upstreamLogMessages } from './flannel-messages.ts'
import { openHostKernelAdapter } from './machine-kernel.ts'
import { refuseSecondDaemon } from './refuse-second-daemon.ts'
import { controlSocketPath } from './socket-path.ts'
import { createDiskSubnetFile, createEtcdApiVersionFile, readPreviousSubnet } from './subnet-file.ts'

/**
 * Runs flanneld until the context's signal fires.
 *
 * @param programFolder the directory of the program's bundled files
 * @throws FlanneldError `flanneld/already-running`, `flanneld/lease-lost`; FlannelError; errors from opening the
 *   adapters
 */
export async function runFlanneld(
  config: FlanneldConfig,
  { signal, onClose }: DaemonLifecycle,
  programFolder: string,
  log: Logger,
): Promise<void> {
  const { networks, store } = config
  await refuseSecondDaemon(networks)
  const metrics = await createProcessMetrics()
  const kv = await connectStore(store, log, createEtcdApiVersionFile(networks))
  onClose('store', () => kv.close())
  const kernels = await Promise.all(
    networks.map(async (network) => {
      const kernel = await openHostKernelAdapter(config)
      onClose('kernel', () => kernel.close())
      return { network, kernel }
    }),
  )
  log.info(`Created subnet manager: Etcd Local Manager with Previous Subnet: ${await readPreviousSubnet(networks)}`)
  log.info('Installing signal handlers')
  const guard = createOtherApiGuard({
    kv,
    api: kv.api,
    isApiNamed: splitApiPrefix(store.endpoints).api !== undefined,
    connect: (api) => connectStore({ ...store, endpoints: withApiPrefix(api, store.endpoints) }, silentLogger),
    prefix: store.prefix,
    endpointsOption: '-etcd-endpoints',
    clock: systemClock,
    log,
  })
  void guard.monitor(signal)
  const shared = {
    kv: guard.kv,
    prefix: store.prefix,
    openUdpTunnel: lazyUdpTunnel(programFolder),
    findExternal: createInterfaceFinder(config, log),
    ownAddresses,
    storeAddresses: kv.addresses,
    storeApi: kv.api,
    config: toFlannelConfig(config),
    messages:
      config.logForm === 'glog' ? upstreamLogMessages(networks.map((one) => one.subnetFile).join(', ')) : undefined,
    log,
    meter: metrics.meter,
  } satisfies Omit<FlannelOptions, 'subnetFile' | 'kernel'>
  const services = kernels.map(({ network, kernel }) =>
    createFlannel({ ...shared, name: network.name, kernel, subnetFile: createDiskSubnetFile(network) }),
  )

  const handled = { services, metrics: async () => ({ text: await metrics.text(), contentType: metrics.contentType }) }
  if (config.health !== undefined) {
    log.info(`Start healthz server on ${config.health.host}:${config.health.port}`)
    const listener = await serve(createHealthHandler(handled), { listen: { kind: 'tcp', ...config.health }, log })
    onClose('health', () => listener.close(200))
  }
  await openControl(networks, handled, onClose, log)

  const notifier = createSystemdNotifier({ environment: process.env, pid: process.pid, clock: systemClock, log })
  const alive = notifier.keepAlive(signal)
  signal.addEventListener('abort', () => void notifier.stopping(), { once: true })
  void Promise.all(services.map((service) => service.ready(signal))).then((ready) =>
    ready.every((is) => is) ? notifier.ready(`${services.length} network(s)`) : undefined,
  )
  const end = await runNetworks(services, signal)
  if (end === 'lease-lost') {
    throw new FlanneldError('flanneld/lease-lost', 'another machine holds our subnet', {
      hint: 'start flanneld again: it takes another subnet; then restart docker or whatever uses addresses of the old one',
    })
  }
  await alive
  log.info('Exiting cleanly...')
}

/** Extracts the overlay service's options, which `createFlannel` takes, from the daemon's configuration. */
export const toFlannelConfig = (config: FlanneldConfig): NonNullable<FlannelOptions['config']> => ({
  masquerade: config.isMasquerading,
  forward: config.isForwarding,
  renewMarginMinutes: config.renewMarginSeconds / 60,
  filterIntervalMs: config.filterResyncMs,
  onLeaseTaken: config.onLeaseLost === 'exit' ? 'stop' : 'reallocate',
  externalDeadlineMs: externalDeadlineMs(config.external),
  allowFrom: config.allowFrom,
  checkSources: !config.trustsUdpSenders,
})

/** The tunnel and its native library are loaded only if the network's backend is udp. */
const lazyUdpTunnel =
  (programFolder: string): NonNullable<FlannelOptions['openUdpTunnel']> =>
  async (options) => {
    const { openUdpTunnel } = await import('@cluster/linux-net')
    return openUdpTunnel({ ...options, workerFile: join(programFolder, 'flanneld-udp-worker.cjs') })
  }

/** Opens the control socket for the commands. The overlay works without it, so a failure is only a warning. */
async function openControl(
  networks: readonly NetworkSubnetFile[],
  handled: ControlHandlerOptions,
  onClose: DaemonLifecycle['onClose'],
  log: Logger,
): Promise<void> {
  const path = controlSocketPath(networks)
  try {
    ensureDirectory(dirname(path), 0o755)
    const listener = await serve(createControlHandler(handled), { listen: { kind: 'unix', path, mode: 0o600 }, log })
    onClose('control socket', async () => {
      await listener.close(200)
      await rm(path, { force: true })
    })
  } catch (error) {
    if (!isClusterError(error) && !(error instanceof Error && 'code' in error)) throw error
    const message = 'cannot open the socket for flanneld status, check and plan; the overlay works without it'
    log.warn(message, { path, error })
  }
}

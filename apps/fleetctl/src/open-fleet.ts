/** Creates the client of fleetd from the global flags. Source: docs/rules/fleet.md §10.1. */

import { defaultStoreEndpoint, type FleetClient } from '@cluster/fleet-api'
import { withMachineLabels } from '@cluster/fleet-ops/internal'
import type { ClientTls } from '@cluster/http'
import type { Handle } from '@cluster/prelude'
import { mayUseContext } from './choose-context.ts'
import type { CommandContext } from './context.ts'
import type { GlobalFlagValues } from './global-flags.ts'
import { createRequestLog, FleetctlError, printLogLine, settingsError, withoutRepeats } from './print/messages.ts'

type OpenContext = Pick<
  CommandContext,
  'io' | 'clock' | 'settings' | 'settingSources' | 'host' | 'signal' | 'askPassword'
>
type Client = FleetClient & Handle

/**
 * Creates the client of the chosen context, or else of `--endpoint`, through `--tunnel` if given. No request is sent yet.
 *
 * @throws FleetctlError, FleetApiError `fleet-api/invalid-endpoint`
 */
export async function openFleetClient(context: OpenContext): Promise<Client> {
  const { settings } = context
  const onWarning = withoutRepeats((text) => printLogLine(context, 'WARN', withMachineLabels(text)))
  const listeners = { onWarning, onRequestLog: createRequestLog(context) }
  const named = mayUseContext(context) && (await import('./open-context.ts')).openContext(context, listeners)
  if (named) return named
  if (settings.driver === 'etcd') return await openThroughStore(context)
  if (settings.driver !== 'API') throw settingsError(`unrecognized driver "${settings.driver}"`)
  const endpoints = settings.endpoint.split(',')
  const [first = ''] = endpoints
  const [tls, token] = await Promise.all([readClientTlsFiles(settings), readPath(settings.tokenFile)])
  const { connectFleet } = await import('./connect.ts')
  // Lists with other schemes behave as recorded from the original: vectors/fleetctl/12-endpoint-driver-tunnel.json.
  const failsOver =
    endpoints.length > 1 &&
    settings.tunnel === '' &&
    endpoints.every((endpoint) => endpoint.trim().startsWith('https:'))
  if (endpoints.length > 1 && !failsOver)
    printLogLine(context, 'WARN', `multiple endpoints provided but only the first (${first}) is used`)
  const options = { ...listeners, tls, token: token?.trim(), login: await readLogin(context, first) }
  if (failsOver) return (await import('./connect-with-failover.ts')).connectWithFailover({ endpoints, ...options })
  if (settings.tunnel === '') return connectFleet({ endpoint: first, ...options })
  const shownAs = `${first} through ${settings.tunnel}`
  const { connectThroughTunnel } = await import('./machines/tunnel.ts')
  return await connectThroughTunnel(context, first, (socket) =>
    connectFleet({ endpoint: `unix://${socket}`, shownAs, ...options }),
  )
}

async function readLogin({ settings, askPassword }: OpenContext, endpoint: string) {
  const { user } = settings
  const text = await readPath(settings.passwordFile)
  if (user === '' && text === undefined) return undefined
  if (user === '' || user.includes(':'))
    throw settingsError(
      '--user needs a name, without a password',
      'the password is asked for, or read from --password-file',
    )
  if (!endpoint.startsWith('https:'))
    throw settingsError('a password is sent only over https://', 'name such an --endpoint, or leave out --user')
  return { user, password: text?.replace(/\r?\n$/, '') ?? (await askPassword(`Password of ${user}: `)) }
}

async function openThroughStore(context: OpenContext): Promise<Client> {
  const { settings } = context
  const given = settings.endpoint
  const usesLocalStore = given.startsWith('unix:')
  const endpoints = usesLocalStore ? [defaultStoreEndpoint] : given.split(',')
  const tls = await readClientTlsFiles(settings)
  const { createEtcdDriverClient: createStoreClient } = await import('./machines/store-client.ts')
  if (settings.tunnel === '') return createStoreClient(context, { endpoints, tls, usesLocalStore })
  const [first = ''] = endpoints
  const { connectThroughTunnel } = await import('./machines/tunnel.ts')
  return await connectThroughTunnel(context, first, (socketPath) =>
    createStoreClient(context, { endpoints: [first], socketPath }),
  )
}

/** Reads the file that a flag names; `undefined` if the flag is not set. */
async function readPath(path = ''): Promise<string | undefined> {
  if (path === '') return undefined
  const { readFile } = await import('node:fs/promises')
  try {
    return await readFile(path, 'utf8')
  } catch (cause) {
    const missing = cause instanceof Error && 'code' in cause && cause.code === 'ENOENT'
    const message = missing ? `open ${path}: no such file or directory` : `open ${path}`
    throw new FleetctlError('fleetctl/invalid-settings', message, missing ? {} : { cause })
  }
}

/** Reads the PEM files that the TLS flags name. @throws FleetctlError if one cannot be read */
export async function readClientTlsFiles(settings: GlobalFlagValues): Promise<ClientTls | undefined> {
  // Each TLS flag takes precedence over its deprecated `--etcd-…` alias.
  const caFile = settings.caFile || settings.etcdCafile
  if (caFile === '' && settings.crlFile !== '') throw settingsError('--crl-file needs --ca-file')
  const ca = await readPath(caFile)
  const crlFile = settings.crlFile || (caFile && (await import('./files/machine-crl.ts')).defaultCrlFileForCa(caFile))
  const [certFile, keyFile] = [settings.certFile || settings.etcdCertfile, settings.keyFile || settings.etcdKeyfile]
  const [crl, cert, key] = [await readPath(crlFile), await readPath(certFile), await readPath(keyFile)]
  if ((ca ?? cert ?? key) === undefined) return undefined
  // The client gets only the texts, so its errors could not name a damaged file.
  const pair = certFile && keyFile ? { certFile, keyFile } : {}
  const { readTlsFiles } = await import('./files/machine-crl.ts')
  await readTlsFiles({ caFile: caFile || undefined, crlFile: crlFile || undefined, ...pair })
  return Object.fromEntries(Object.entries({ ca, crl, cert, key }).filter(([, text]) => text !== undefined))
}

/** Creates the client of fleetd from the global flags. Source: docs/rules/fleet.md §10.1. */

import type { FleetClient } from '@cluster/fleet-api'
import { withMachineLabels } from '@cluster/fleet-ops'
import type { ClientTls } from '@cluster/http'
import type { Context } from './context.ts'
import type { Settings } from './global-flags.ts'
import { SettingsError } from './print/failure.ts'
import { log } from './print/log.ts'

/**
 * Creates a client for the first endpoint, through `--tunnel` if given. No request is sent yet.
 *
 * @throws SettingsError, FleetApiError `fleet-api/invalid-endpoint`
 */
export async function openFleet(
  context: Pick<Context, 'io' | 'clock' | 'settings' | 'host' | 'signal' | 'askPassword'>,
): Promise<FleetClient & AsyncDisposable> {
  const { settings } = context
  checkSettings(settings)
  if (settings.driver === 'etcd') return await openThroughStore(context)
  const [first = '', ...others] = settings.endpoint.split(',')
  const [tls, token] = await Promise.all([readTls(settings), readPath(firstPath(settings.tokenFile))])
  const { connectFleet, parseEndpoint } = await import('./connect.ts')
  const told = new Set<string>()
  const onWarning = (text: string): void => {
    // Print each warning once; polling would repeat it.
    if (!told.has(text)) log(context, 'WARN', withMachineLabels(text))
    told.add(text)
  }
  if (others.length > 0) log(context, 'WARN', `multiple endpoints provided but only the first (${first}) is used`)
  const options = { onWarning, tls, token: token?.trim(), login: await readLogin(context, first) }
  if (settings.tunnel === '') return connectFleet({ endpoint: first, ...options })
  const tunnel = await (await import('./machines/tunnel.ts')).openTunnel(context, parseEndpoint(first))
  const shownAs = `${first} through ${settings.tunnel}`
  const client = connectFleet({ endpoint: tunnel.endpoint, shownAs, ...options })
  return {
    ...client,
    [Symbol.asyncDispose]: async () => {
      await client[Symbol.asyncDispose]()
      await tunnel[Symbol.asyncDispose]()
    },
  }
}

async function readLogin({ settings, askPassword }: Parameters<typeof openFleet>[0], endpoint: string) {
  const [user, text] = [settings.user, await readPath(firstPath(settings.passwordFile))]
  if (user === '' && text === undefined) return undefined
  if (user === '' || user.includes(':'))
    throw new SettingsError('fleetctl/invalid-settings', '--user needs a name, without a password', {
      hint: 'the password is asked for, or read from --password-file',
    })
  if (!endpoint.startsWith('https:'))
    throw new SettingsError('fleetctl/invalid-settings', 'a password is sent only over https://', {
      hint: 'name such an --endpoint, or leave out --user',
    })
  return { user, password: text?.replace(/\r?\n$/, '') ?? (await askPassword(`Password of ${user}: `)) }
}

/** The store's address for `--driver=etcd` if `--endpoint` is a Unix socket, as it is by default. */
const storeHere = 'http://127.0.0.1:2379'

async function openThroughStore(context: Parameters<typeof openFleet>[0]): Promise<FleetClient & AsyncDisposable> {
  const { settings } = context
  const given = settings.endpoint
  const endpoints = given.startsWith('unix:') ? [storeHere] : given.split(',')
  const tls = await readTls(settings)
  const { openStore } = await import('./machines/store-client.ts')
  if (settings.tunnel === '') return openStore(context, { endpoints, tls })
  const [first = ''] = endpoints
  const { parseEndpoint } = await import('./connect.ts')
  const tunnel = await (await import('./machines/tunnel.ts')).openTunnel(context, parseEndpoint(first))
  const store = openStore(context, { endpoints: [first], socketPath: tunnel.endpoint.replace('unix://', '') })
  return {
    ...store,
    [Symbol.asyncDispose]: async () => {
      await store[Symbol.asyncDispose]()
      await tunnel[Symbol.asyncDispose]()
    },
  }
}

function checkSettings(settings: Settings): void {
  const driver = settings.driver
  if (driver !== 'API' && driver !== 'etcd')
    throw new SettingsError('fleetctl/invalid-settings', `unrecognized driver "${driver}"`)
}

/** The first path that is set: the current flag wins over its old name. */
const firstPath = (...paths: readonly string[]): string | undefined => paths.find((path) => path !== '')

async function readPath(path: string | undefined): Promise<string | undefined> {
  if (path === undefined) return undefined
  const { readFile } = await import('node:fs/promises')
  try {
    return await readFile(path, 'utf8')
  } catch (cause) {
    const missing = cause instanceof Error && 'code' in cause && cause.code === 'ENOENT'
    const message = missing ? `open ${path}: no such file or directory` : `open ${path}`
    throw new SettingsError('fleetctl/invalid-settings', message, missing ? {} : { cause })
  }
}

/** Reads the PEM files that the TLS flags name. @throws SettingsError if one cannot be read */
export async function readTls(settings: Settings): Promise<ClientTls | undefined> {
  const [caFile, crlFile] = [firstPath(settings.caFile, settings.etcdCafile), firstPath(settings.crlFile)]
  if (caFile === undefined && crlFile !== undefined)
    throw new SettingsError('fleetctl/invalid-settings', '--crl-file needs --ca-file')
  const [ca, crl, cert, key] = [
    await readPath(caFile),
    await readPath(crlFile ?? (caFile && (await import('./files/machine-crl.ts')).machineCrlFile(caFile))),
    await readPath(firstPath(settings.certFile, settings.etcdCertfile)),
    await readPath(firstPath(settings.keyFile, settings.etcdKeyfile)),
  ]
  if (ca === undefined && cert === undefined && key === undefined) return undefined
  return {
    ...(ca === undefined ? {} : { ca }),
    ...(crl === undefined ? {} : { crl }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
  }
}

/** From global flags to a client of the daemon. Source: docs/rules/fleet.md §10.1. */
import type { FlagValues } from '@cluster/cli'
import type { FleetClient } from '@cluster/fleet-api'
import { withMachineLabels } from '@cluster/fleet-ops'
import type { ClientTls } from '@cluster/http'
import type { Context } from './context.ts'
import { SettingsError } from './print/failure.ts'
import { log } from './print/log.ts'

/**
 * A client for the first endpoint, through `--tunnel` if that is given. Nothing is sent yet.
 *
 * @throws SettingsError, FleetApiError `fleet-api/invalid-endpoint`
 */
export async function openFleet(
  context: Pick<Context, 'io' | 'clock' | 'settings' | 'host' | 'signal' | 'askPassword'>,
): Promise<FleetClient & AsyncDisposable> {
  const { settings } = context
  checkSettings(settings)
  if (settings.text('driver') === 'etcd') return await openThroughStore(context)
  const [first = '', ...others] = settings.text('endpoint').split(',')
  const [tls, token] = await Promise.all([readTls(settings), readSetting(settings, 'token-file')])
  const { connectFleet, parseEndpoint } = await import('./connect.ts')
  const told = new Set<string>()
  const onWarning = (text: string): void => {
    // Waits look again and again.
    if (!told.has(text)) log(context, 'WARN', withMachineLabels(text))
    told.add(text)
  }
  if (others.length > 0) log(context, 'WARN', `multiple endpoints provided but only the first (${first}) is used`)
  const options = { onWarning, tls, token: token?.trim(), login: await readLogin(context, first) }
  if (settings.text('tunnel') === '') return connectFleet({ endpoint: first, ...options })
  const tunnel = await (await import('./machines/tunnel.ts')).openTunnel(context, parseEndpoint(first))
  const shownAs = `${first} through ${settings.text('tunnel')}`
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
  const [user, text] = [settings.text('user'), await readSetting(settings, 'password-file')]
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

/** Without a fleetd of its own to ask, a computer may have a store. */
const storeHere = 'http://127.0.0.1:2379'

async function openThroughStore(context: Parameters<typeof openFleet>[0]): Promise<FleetClient & AsyncDisposable> {
  const { settings } = context
  const given = settings.text('endpoint')
  const endpoints = given.startsWith('unix:') ? [storeHere] : given.split(',')
  const tls = await readTls(settings)
  const { openStore } = await import('./machines/store-client.ts')
  if (settings.text('tunnel') === '') return openStore(context, { endpoints, tls })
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

function checkSettings(settings: FlagValues): void {
  const driver = settings.text('driver')
  if (driver !== 'API' && driver !== 'etcd')
    throw new SettingsError('fleetctl/invalid-settings', `unrecognized driver "${driver}"`)
}

const pathIn = (settings: FlagValues, ...flags: readonly string[]): string | undefined =>
  flags.map((flag) => settings.text(flag)).find((value) => value !== '')

/** The text of the file that one of these flags names. */
const readSetting = (settings: FlagValues, ...flags: readonly string[]): Promise<string | undefined> =>
  readPath(pathIn(settings, ...flags))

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

/** What the flags name, as texts. @throws SettingsError for files that cannot be read */
export async function readTls(settings: FlagValues): Promise<ClientTls | undefined> {
  const [caFile, crlFile] = [pathIn(settings, 'ca-file', 'etcd-cafile'), pathIn(settings, 'crl-file')]
  if (caFile === undefined && crlFile !== undefined)
    throw new SettingsError('fleetctl/invalid-settings', '--crl-file needs --ca-file')
  const [ca, crl, cert, key] = [
    await readPath(caFile),
    await readPath(crlFile ?? (caFile && (await import('./files/machine-crl.ts')).machineCrlFile(caFile))),
    await readSetting(settings, 'cert-file', 'etcd-certfile'),
    await readSetting(settings, 'key-file', 'etcd-keyfile'),
  ]
  if (ca === undefined && cert === undefined && key === undefined) return undefined
  return {
    ...(ca === undefined ? {} : { ca }),
    ...(crl === undefined ? {} : { crl }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
  }
}

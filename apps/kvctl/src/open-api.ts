/** Creates the API client from the global flags: endpoints, TLS, credentials and the member sync. */

import { readFile } from 'node:fs/promises'
import { goQuote } from '@cluster/go-text'
import { type ClientTls, defaultCrlFileForCa, readTlsFiles } from '@cluster/http'
import { createV2Api, isV2ApiError, type V2Api, type V2LoggedRequest } from '@cluster/kv-client/internal'
import { isClusterError } from '@cluster/prelude'
import { exitCode, type KvctlContext } from './command.ts'
import { configuredEndpoints, parseEndpoint, parseLenientEndpoint } from './endpoints.ts'
import { isConnectionFailure, KvctlError, kvctlError, printFailure } from './failure.ts'
import { describeFileError } from './file-errors.ts'
import { defaultEndpoints } from './flags.ts'

/** A signal that fires after `--total-timeout`, or on an interrupt. */
export const totalTimeoutSignal = ({ globals, signal }: KvctlContext): AbortSignal =>
  AbortSignal.any([signal, AbortSignal.timeout(Math.max(0, Math.ceil(globals.totalTimeout)))])

/**
 * Runs `use` with a client whose endpoints are synced to the members' advertised URLs, unless `--no-sync` is given.
 *
 * @returns the exit code, which is 0 unless the sync fails
 */
export async function withEtcdV2Client(context: KvctlContext, use: (api: V2Api) => Promise<unknown>): Promise<number> {
  await using api = await createEtcdV2Client(context)
  const exit = context.globals.noSync ? undefined : await sync(context, api)
  if (exit !== undefined) return exit
  debug(context, `Cluster-Endpoints: ${api.endpoints().join(', ')}`)
  await use(api)
  return exitCode.done
}

/** `--timeout` in whole milliseconds, at least 1. */
export const requestTimeoutMsFromFlags = ({ globals }: KvctlContext): number => Math.max(1, Math.ceil(globals.timeout))

/** Creates a v2 API client for the configured endpoints, without syncing them with the member list. */
export async function createEtcdV2Client(context: KvctlContext): Promise<V2Api> {
  const { globals, random } = context
  const endpoints = await endpointsOf(context)
  return createV2Api({
    endpoints: endpoints ?? defaultEndpoints.split(','),
    usesLocalStore: endpoints === undefined,
    tls: await readClientTls(context),
    ...(await readCredentials(context)),
    requestTimeoutMs: requestTimeoutMsFromFlags(context),
    random,
    // Only with `--debug`, because quoting a value of several megabytes is expensive.
    ...(globals.debug ? { onRequest: (request) => debug(context, `cURL Command: ${curlLine(request)}`) } : {}),
  })
}

const curlLine = ({ method, url, socketPath, body }: V2LoggedRequest): string =>
  `curl ${socketPath === undefined ? '' : `--unix-socket ${socketPath} `}-X ${method} ${url}${body === undefined ? '' : ` -d ${goQuote(body)}`}`

function debug({ globals, io }: KvctlContext, line: string): void {
  if (globals.debug) io.stderr.write(`${line}\n`)
}

async function endpointsOf(context: KvctlContext): Promise<readonly string[] | undefined> {
  const { program, globals, io } = context
  const domain = globals.discoverySrv || (io.env['ETCDCTL_DISCOVERY_SRV'] ?? '')
  const discovered = domain === '' ? [] : await discover(context, domain)
  if (discovered.length > 0) return discovered
  return configuredEndpoints(globals, io.env)?.map((word) => {
    const endpoint = program === 'kvctl' ? parseLenientEndpoint(word) : parseEndpoint(word)
    if (!endpoint.ok) throw new KvctlError('kvctl/failed', endpoint.error.message, { exit: endpoint.error.exit })
    return endpoint.value
  })
}

async function discover({ resolveService }: KvctlContext, domain: string): Promise<readonly string[]> {
  const find = async (scheme: string, service: string) =>
    (await resolveService(`${service}._tcp.${domain}`)).map(({ host, port }) => `${scheme}://${host}:${port}`)
  return (await Promise.all([find('https', '_etcd-client-ssl'), find('http', '_etcd-client')])).flat()
}

/** Reads the TLS files that the flags or variables name. */
export async function readClientTls({ globals, io }: KvctlContext): Promise<ClientTls> {
  const caFile = globals.caFile || io.env['ETCDCTL_CA_FILE'] || undefined
  const files = {
    caFile,
    crlFile: globals.crlFile || io.env['ETCDCTL_CRL_FILE'] || defaultCrlFileForCa(caFile),
    certFile: globals.certFile || io.env['ETCDCTL_CERT_FILE'] || undefined,
    keyFile: globals.keyFile || io.env['ETCDCTL_KEY_FILE'] || undefined,
  }
  // Report a file that cannot be opened with etcdctl's message. Invalid contents get our library's message below.
  for (const file of [files.certFile, files.keyFile, files.caFile]) {
    if (file === undefined) continue
    await readFile(file).catch((error: unknown) => {
      throw kvctlError(describeFileError('open', file, error))
    })
  }
  const credentials = await readTlsFiles(files).catch((error: unknown) => {
    if (isClusterError(error)) throw kvctlError(error.message, error.hint)
    throw error
  })
  return { ...credentials, allowsMissingExtKeyUsage: true }
}

export type Credentials = { readonly username?: string; readonly password?: string }

/** Returns the credentials, and prompts for the password if only a user name is given. */
export async function readCredentials({ globals, io, readPassword }: KvctlContext): Promise<Credentials> {
  // Credentials can also come from the environment, because every user of the machine can read a command line.
  const word = globals.username || (io.env['ETCDCTL_USERNAME'] ?? '')
  if (word === '') return {}
  return await splitCredentials(word, () => readPassword('Password: '))
}

/** Splits `NAME:PASSWORD` at its first colon. Without a colon, prompts for the password. */
export async function splitCredentials(word: string, ask: () => Promise<string>): Promise<Required<Credentials>> {
  const colon = word.indexOf(':')
  if (colon === -1) return { username: word, password: await ask() }
  return { username: word.slice(0, colon), password: word.slice(colon + 1) }
}

/** Syncs the endpoints with the member list. On failure, prints the error and returns the exit code. */
async function sync(context: KvctlContext, api: V2Api): Promise<number | undefined> {
  const { io, signal } = context
  const before = api.endpoints().join(',')
  debug(context, `start to sync cluster using endpoints(${before})`)
  try {
    await api.sync({ signal: totalTimeoutSignal(context) })
  } catch (error) {
    if (signal.aborted || !isV2ApiError(error)) throw error
    if (error.code === 'kv-client/no-published-endpoints') {
      io.stderr.write('etcd cluster has no published client endpoints.\n')
      io.stderr.write(`Try '--no-sync' if you want to access non-published client endpoints(${before}).\n`)
    }
    return printFailure(context, error, isConnectionFailure(error) ? exitCode.badConnection : exitCode.serverError)
  }
  debug(context, `got endpoints(${api.endpoints().join(',')}) after sync`)
  return undefined
}

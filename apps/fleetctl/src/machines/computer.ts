/** What `fleetctl doctor` may ask of a computer, and what it says about it. */
import { execFile } from 'node:child_process'
import { lookup } from 'node:dns/promises'
import { readFile, statfs } from 'node:fs/promises'
import { hostname } from 'node:os'
import { type ClientTls, createHttpClient, headerOf } from '@cluster/http'

/** Keys are API. */
export type CheckedPart = {
  readonly about:
    | 'systemd'
    | 'cgroups'
    | 'clock'
    | 'names'
    | 'selinux'
    | 'disk'
    | 'ports'
    | 'firewall'
    | 'store'
    | 'fleetd'
  readonly state: 'good' | 'warning' | 'error'
  readonly message: string
  /** What to do; absent when all is good. */
  readonly hint?: string
}

/** The computer as the checks see it. `undefined`: there is no such thing, or it cannot be asked. */
export type Computer = {
  readonly hostName: string
  readonly isRoot: boolean
  readonly read: (path: string) => Promise<string | undefined>
  readonly run: (program: string, ...args: readonly string[]) => Promise<string | undefined>
  /** Addresses of a name. */
  readonly addressesOf: (name: string) => Promise<readonly string[]>
  /** Bytes that are left where a path is. */
  readonly freeBytes: (path: string) => Promise<number | undefined>
  /** Status of a GET, and how far the other side's clock is ahead; or why there is none. */
  readonly ask: (url: string, tls: ClientTls) => Promise<{ readonly status: number; readonly aheadMs: number } | Error>
  /** Of the members of the store, as the fleetd here knows them. */
  readonly peerUrls: () => Promise<readonly string[] | undefined>
  /** How many machines the fleetd here lists; why it does not answer. */
  readonly askFleetd: () => Promise<number | Error>
}

const orUndefined = <T>(promise: Promise<T>): Promise<T | undefined> => promise.catch(() => undefined)

/** The computer that this runs on. */
export const thisComputer = (fleetd: Pick<Computer, 'askFleetd' | 'peerUrls'>): Computer => ({
  hostName: hostname(),
  isRoot: process.getuid?.() === 0,
  read: (path) => orUndefined(readFile(path, 'utf8')),
  run: (program, ...args) =>
    new Promise((resolve) => {
      // "degraded" comes with exit code 1.
      execFile(program, args, { timeout: 5000 }, (error, stdout) =>
        resolve(error !== null && stdout === '' ? undefined : stdout),
      )
    }),
  addressesOf: async (name) => ((await orUndefined(lookup(name, { all: true }))) ?? []).map(({ address }) => address),
  freeBytes: async (path) => {
    const found = await orUndefined(statfs(path))
    return found && found.bavail * found.bsize
  },
  ask: async (url, tls) => {
    await using client = createHttpClient({ tls })
    try {
      const response = await client.fetch({ url, timeToHeadersMs: 3000 })
      response.discard()
      return {
        status: response.status,
        aheadMs: Date.parse(headerOf(response.headers, 'date') ?? '') - Date.now() || 0,
      }
    } catch (error) {
      return error instanceof Error ? error : new Error(String(error))
    }
  },
  ...fleetd,
})

/** The store of an overlay lab: a program in the router's namespace, asked from outside through a unix socket. */
import { mkdirSync, rmSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { LabError } from '../errors.ts'
import { openStoreKeys, type StoreKeys } from '../store-keys.ts'
import { type StoreProgram, storeApi, storeCommand, storeSocket } from '../store-program.ts'
import { unixRequest } from '../unix-http.ts'
import { until } from '../until.ts'
import type { Namespace } from './namespace.ts'
import { type RunningProgram, startProgram } from './running-program.ts'

export type OverlayStore = AsyncDisposable &
  StoreKeys & {
    readonly api: 'v2' | 'v3'
    /** SIGKILL, as a power cut. */
    readonly kill: () => Promise<void>
    /** Restarts the store with its existing data; resolves when it is healthy. */
    readonly start: () => Promise<void>
    /** Deletes the store's data directory. Call it between `kill` and `start`. */
    readonly forget: () => Promise<void>
    readonly log: () => string
  }

/** The URL at which the lab's hosts reach the store. */
export const overlayStoreUrl = 'http://10.78.0.254:2379'

/** Starts a store in `network`, which must have the address of `url`. Its files go into `labFolder`/store. */
export async function startOverlayStore(
  network: Namespace,
  program: StoreProgram,
  labFolder: string,
  url = overlayStoreUrl,
): Promise<OverlayStore> {
  const folder = `${labFolder}/store`
  mkdirSync(folder)
  const dataFolder = `${folder}/data`
  const socket = storeSocket(folder)
  const command = storeCommand(program, { folder, dataFolder, url })
  let running: RunningProgram | undefined
  const start = async (): Promise<void> => {
    rmSync(socket, { force: true })
    // The store gets its own session, because Linux shares CPU time by session. Its clients time out after a second, so
    // it must not queue behind all tests.
    running = startProgram(network.inside(['setsid', ...command]), `${folder}/log`)
    await until(() => unixRequest(socket, { path: '/health' }), {
      what: 'the store answers',
      everyMs: 20,
      is: ({ text }) => text.includes('true'),
    }).catch((cause: unknown) => {
      throw new LabError('lab/timeout', `the store does not answer: ${running?.log().trimEnd()}`, { cause })
    })
  }
  const kill = async (): Promise<void> => {
    await running?.stop('SIGKILL')
  }
  await start()
  const api = storeApi(program)
  return {
    ...openStoreKeys(socket, api),
    api,
    kill,
    start,
    forget: () => rm(dataFolder, { recursive: true, force: true }),
    log: () => running?.log() ?? '',
    [Symbol.asyncDispose]: kill,
  }
}

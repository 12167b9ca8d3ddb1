/** Wires the fencing of state from the past into fleetd. This file is loaded only when `trust_dir` is set. */

import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { createKeyspace, type FleetOptions } from '@cluster/fleet'
import type { Handler, HttpClient } from '@cluster/http'
import type { Kv } from '@cluster/kv'
import { basicAuthorization } from '@cluster/kv-client/internal'
import { filesBesideStore, trustFiles } from '@cluster/machine-setup'
import { systemClock as clock, describeError, type Logger } from '@cluster/prelude'
import {
  createFileCredentialStorage,
  createHistoryTransport,
  createStoreGuard,
  type FencedStore,
  generationOf,
  openAgentHistory,
  openMemberFence,
  openMemberHistoryFiles,
  openSeenHistoryFile,
  readConflicts,
  resolveTrustDirectoryPaths,
} from '@cluster/trust'
import type { UnitManager } from '@cluster/unit-manager'
import type { ApiGate } from './api-gate.ts'
import { type FleetdConfig, isMember } from './config.ts'
import type { LifecycleAndLoggers } from './listeners.ts'

/** What a machine does so that it neither serves nor follows a store from the past. */
export type MachineHistory = {
  /** Keeps a client of the store away from members that have gone back, and a member from a restored cluster. */
  readonly guard: (client: HttpClient) => HttpClient
  /** On a member: the signal that fires when it is fenced, and its answers to other machines. */
  readonly fence?: { readonly signal: AbortSignal; readonly handler: Handler }
  /** Call it when the store is open. Returns the ports for fleet. @throws TrustError `trust/fenced` */
  readonly attach: (
    store: { readonly kv: Kv } & Partial<FencedStore>,
  ) => Promise<Pick<FleetOptions, 'storeConflicts' | 'storeGeneration'>>
}

/** Undefined unless the store is one that "fleetctl cluster" has set up. A member on etcd has no copy that could be old. */
export async function openMachineHistory(
  config: FleetdConfig,
  { machine, sourceAddress }: { readonly machine: string; readonly sourceAddress: string | undefined },
  { setObstacle }: Pick<ApiGate, 'setObstacle'>,
  { signal, onClose, log }: LifecycleAndLoggers,
): Promise<MachineHistory | undefined> {
  const { trustDir, storeDir, peerAddress } = config
  if (storeDir === '' && isMember(config)) return undefined
  const urls = storeDir === '' ? config.etcdServers : [peerAddress]
  if (!urls.every((url) => url.startsWith('https://'))) return undefined
  const transport = createHistoryTransport(sourceAddress)
  onClose('connections for histories', () => transport.close())
  const prefix = createKeyspace(config.etcdKeyPrefix).trust
  const storage = createFileCredentialStorage(resolveTrustDirectoryPaths(trustDir))
  const onObstacle = (reason: Error | undefined): void => {
    // Clients get the obstacle that began last, and this one is the cause of a store that does not answer.
    setObstacle('history', undefined)
    if (reason !== undefined) setObstacle('history', reason)
  }
  const common = { storage, send: transport.send, onObstacle, clock, log }
  const user = { username: config.etcdUsername || undefined, password: config.etcdPassword.reveal() }
  const guarding = { prefix, authorization: basicAuthorization(user), clock }

  if (storeDir === '') {
    const history = await openAgentHistory({ ...common, file: openSeenHistoryFile(trustFiles(trustDir).storeHistory) })
    onClose('history of the store', history.save)
    return {
      guard: createStoreGuard({ ...guarding, ...history }),
      attach: async ({ kv }) => ({
        storeGeneration: history.generation,
        // This read needs a quorum, and the state of the members must not wait for one.
        storeConflicts: () => readConflicts({ kv, prefix }, AbortSignal.timeout(1500)).catch(() => []),
      }),
    }
  }

  const files = openMemberHistoryFiles(storeDir)
  const request = await readFile(filesBesideStore(resolve(storeDir)).request, 'utf8').catch(() => '')
  // Agents follow a recovery only if its generation exceeds the one that they have seen, which the image does not know.
  const proof = request === 'force' ? await files.fence.read() : undefined
  if (proof !== undefined)
    await files.generation.write(Math.max(generationOf(proof.witness.position), (await files.generation.read()) ?? 0))
  // An operator has given up this copy of the store, or has chosen to go on with it.
  if (request === 'reset' || request === 'force') await Promise.all([files.fence.remove(), files.saved.remove()])
  const fence = await openMemberFence({ ...common, machine, prefix, peerUrl: peerAddress, files })
  void fence.run(signal)
  return {
    fence,
    guard: createStoreGuard({ ...guarding, judge: fence.judge }),
    async attach({ kv, local = () => undefined, hasLostLog = () => false }) {
      await fence.attach({ kv, local, hasLostLog }, signal)
      fence.signal.throwIfAborted()
      return {
        storeGeneration: () => {
          const own = fence.position()
          return own && generationOf(own)
        },
        storeConflicts: () => fence.conflicts(AbortSignal.timeout(1500)),
      }
    },
  }
}

/**
 * The life of a fenced fleetd. The cluster takes this machine for lost and starts its units elsewhere, so they stop here.
 * It rejects with the signal's reason at shutdown.
 */
export async function stayFenced(units: UnitManager, log: Logger, signal: AbortSignal): Promise<never> {
  const unload = async (unit: string): Promise<void> => {
    await units.unload(unit)
    log.info('unit stopped, because this member is fenced', { unit })
  }
  const stopAll = async () => await Promise.all([...(await units.list()).keys()].map(unload))
  for (;;) {
    const stopped = await stopAll().catch((error: unknown) =>
      log.warn('units are not stopped; trying again', { error: describeError(error).join(': ') }),
    )
    await clock.sleep(stopped === undefined ? 1000 : 3_600_000, signal)
    signal.throwIfAborted()
  }
}

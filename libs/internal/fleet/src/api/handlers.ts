/** The handler of every route in `@cluster/fleet-api`. The compiler reports a missing one, and checks each reply. */

import { openApiDocument, type RouteName } from '@cluster/fleet-api'
import { renderGoJson } from '@cluster/go-text'
import { sortedByKey } from '../registry/snapshot-map.ts'
import { deleteUser, getAccessRules, putUser, setAccessControlEnabled } from './access.ts'
import { getAnomalies } from './anomalies.ts'
import {
  commitApplication,
  destroyApplication,
  planApplication,
  promote,
  rollBackApplication,
  scaleApplication,
} from './application-commands.ts'
import { getApplication, getApplicationHistory, listApplications } from './application-status.ts'
import { authorityHandlers } from './authority.ts'
import { findMissingBlobs, getBlob, putBlob } from './blobs.ts'
import { getRescheduleBrake, releaseBrake } from './brake.ts'
import type { RouteHandler } from './context.ts'
import { listCredentials, revokeCredential } from './credentials.ts'
import { listDataCopies, removeDataCopies } from './data-copies.ts'
import { getDiscoveryDocument } from './discovery.ts'
import { getEngine } from './engine.ts'
import { listEvents } from './event-log.ts'
import { exec } from './exec.ts'
import { importWhatIf } from './import-what-if.ts'
import { forgetMachine, listKnownMachines } from './inventory.ts'
import { getLargeFile, putLargeFile } from './large-files.ts'
import { readLog } from './log.ts'
import { streamLogs } from './log-stream.ts'
import { listMachines, patchMachines } from './machines.ts'
import { listNames } from './names.ts'
import { postUnitCommand } from './orders.ts'
import { putUnit, putUnitText } from './put-unit.ts'
import { cancelRebalance, planRebalance, startRebalance } from './rebalance.ts'
import { rebootHandlers } from './reboots.ts'
import { customReply, errorReply } from './reply.ts'
import { resolveImage } from './resolve-image.ts'
import { toScheduling } from './scheduling.ts'
import { removeSecret, setSecret, setSecrets } from './secret-commands.ts'
import { createSecretKey, recoverSecretKey, rotateSecretKey } from './secret-key.ts'
import { grantHistory, listSecrets } from './secret-list.ts'
import { createLoginCode, createSession, deleteSession, getClusterInfo } from './sessions.ts'
import { getUnitState, listStates } from './states.ts'
import { listHomes, listSteps, requestStep } from './steps.ts'
import { getStoreStatus, removeStoreMember } from './store.ts'
import { cancelTransfer, startTransfer, startVerification } from './transfers.ts'
import { deleteUnit, getUnit, listUnits } from './units.ts'
import { listUsage } from './usage.ts'
import { watchCluster } from './watch.ts'
import { explainPlacement } from './why.ts'

export const routeHandlers: { readonly [Name in RouteName]: RouteHandler<Name> } = {
  discovery: getDiscoveryDocument,
  listMachines,
  changeMetadata: patchMachines,
  listStates,
  getState: getUnitState,
  listUnits,
  getUnit,
  putUnit,
  deleteUnit,
  listApplications,
  getApplication,
  commitApplication,
  destroyApplication,
  planApplication,
  applicationHistory: getApplicationHistory,
  rollBackApplication,
  promoteApplication: promote,
  scaleApplication,
  findMissingBlobs,
  getBlob,
  putBlob,
  getLargeFile,
  putLargeFile,
  listSecrets,
  grantHistory,
  setSecret,
  setSecrets,
  removeSecret,
  createSecretKey,
  recoverSecretKey,
  rotateSecretKey,
  health: ({ isServing }) =>
    isServing()
      ? { status: 'ok' }
      : customReply({ status: 'the store cannot be reached, or this machine is not registered' }, { status: 503 }),
  metrics: ({ metricsText }) => metricsText?.() ?? errorReply(404, ''),
  openApi: async ({ version }) => renderGoJson(await openApiDocument(version)),
  putUnitText,
  why: explainPlacement,
  order: postUnitCommand,
  requestStep,
  listSteps,
  listHomes,
  startTransfer,
  cancelTransfer,
  startVerification,
  listDataCopies,
  removeDataCopies,
  planRebalance,
  startRebalance,
  cancelRebalance,
  listNames,
  readLog,
  streamLogs,
  exec,
  listUsage,
  resolveImage,
  watch: watchCluster,
  listEvents,
  // Loaded on demand, because only a worker thread needs the predictor.
  whatIf: async (context, call) => await (await importWhatIf()).whatIf(context, call),
  scheduling: async (context, { signal }) => ({
    ...toScheduling(context, await context.readView(1, signal)),
    nowMs: Math.floor(context.nowMs()),
  }),
  listKnownMachines,
  forgetMachine,
  async listCordons({ readView }, { signal }) {
    const { cordons } = await readView(1, signal)
    return sortedByKey(cordons).map(([machineId, { drain }]) => ({ machineId, drain }))
  },
  async cordon({ registry, nowMs }, { name, input: { drain = false, isForced }, user, noteRequest }) {
    noteRequest('machine', name, drain ? 'drain' : 'cordon')
    await registry.api.setCordon(name, { drain, isForced: isForced || undefined, by: user, atMs: Math.floor(nowMs()) })
  },
  async uncordon({ registry }, { name, noteRequest }) {
    noteRequest('machine', name, 'uncordon')
    await registry.api.setCordon(name, undefined)
  },
  ...rebootHandlers,
  brake: getRescheduleBrake,
  releaseBrake,
  engine: getEngine,
  certificates: ({ certificates }, { signal }) => certificates?.(signal) ?? [],
  anomalies: getAnomalies,
  ...authorityHandlers,
  store: getStoreStatus,
  removeStoreMember,
  whoami: ({ describeServer }, { user, roles }) => ({ name: user, roles, ...describeServer?.() }),
  accessRules: getAccessRules,
  switchAccess: setAccessControlEnabled,
  putUser,
  deleteUser,
  clusterInfo: getClusterInfo,
  createLoginCode,
  createSession,
  deleteSession,
  listCredentials,
  revokeCredential,
}

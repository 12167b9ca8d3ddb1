/**
 * The structure of every run: start a new cluster under load, inject faults, then check that the history is
 * linearizable and has no late write.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { until } from '@cluster/lab/overlay'
import { type Random, seededRandom } from '@cluster/prelude'
import { type Clients, startClients } from './clients.ts'
import { type Cluster, openCluster } from './cluster.ts'
import { checkHistory, findLateWrites, findWatchGaps, type Operation } from './history.ts'
import { findLeaseViolations, startLeaseClients } from './lease-clients.ts'
import { startV3Clients, type V3Clients } from './v3-clients.ts'

export type ChaosContext = {
  readonly cluster: Cluster
  readonly clients: Clients
  readonly random: Random
  readonly say: (line: string) => void
}

export type RunOptions = Pick<ChaosContext, 'say'> & {
  readonly seed: number
  /** The average pause between two requests of a client. */
  readonly restMs: number
}

/** @throws if a check fails; logs and data directories are then kept, and the error says where */
export async function runUnderLoad({ seed, restMs, say }: RunOptions, trouble: (scene: ChaosContext) => Promise<void>) {
  const folder = mkdtempSync(join(tmpdir(), 'cluster-chaos-'))
  let clients: Clients | undefined
  let v3: V3Clients | undefined
  let leases: ReturnType<typeof startLeaseClients> | undefined
  try {
    await using cluster = await openCluster(folder)
    await cluster.whole()
    clients = startClients(cluster.members, seededRandom(seed + 1), restMs)
    v3 = startV3Clients(cluster.members, seededRandom(seed + 2), restMs)
    leases = startLeaseClients(cluster.members, seededRandom(seed + 3))
    await trouble({ cluster, clients, random: seededRandom(seed), say })
    await cluster.whole()
    await v3.watchersCatchUp()
    await leases.stop()
    for (const [api, tenures] of Object.entries(leases.tenures)) {
      const wrong = findLeaseViolations(tenures, performance.now())
      if (wrong.length > 0) throw new Error(`the leases of ${api} are not safe:\n${wrong.join('\n')}`)
      say(`${api}: no lease expired early or had two holders: ${tenures.length} holders`)
    }
    // Kills and restarts all members, so that the final reads see only durable state.
    await Promise.all(cluster.members.map((member) => member.kill()))
    await Promise.all([clients.stop(), v3.stop()])
    for (const member of cluster.members) member.start()
    await cluster.whole()
    await clients.readAll()
    await v3.readAll()
    check('v2', clients.history)
    check('v3', v3.history, findWatchGaps(v3.history))
    await until(() => Promise.all(cluster.members.map((member) => member.status())), {
      what: 'equal hashes on all members',
      is: (all) => all.every(({ comparedIndex }) => comparedIndex > 0),
    })
  } catch (cause) {
    await Promise.all([clients?.stop(), v3?.stop(), leases?.stop()])
    throw new Error(`the run has failed; logs and data are in ${folder}`, { cause })
  } finally {
    await v3?.disconnect()
  }
  rmSync(folder, { recursive: true })
  return { v2: report('v2', clients.history, say), v3: report('v3', v3.history, say) }
}

function check(api: string, history: readonly Operation[], gaps: readonly string[] = []): void {
  const wrong = [...gaps, ...checkHistory(history)]
  if (wrong.length > 0) throw new Error(`the history of ${api} is not linearizable:\n${wrong.join('\n')}`)
  const late = findLateWrites(history)
  if (late.length > 0) throw new Error(`there are late writes of ${api}:\n${late.join('\n')}`)
}

function report(api: string, history: readonly Operation[], say: RunOptions['say']) {
  const counts = { written: 0, read: 0, refused: 0, watched: 0, unknown: 0 }
  for (const { outcome } of history) counts[outcome.kind] += 1
  const told = Object.entries(counts).map(([kind, count]) => `${count} ${kind}`)
  say(`${api}: linearizable, nothing lost, no late write, equal hashes: ${told.join(', ')}`)
  return counts
}

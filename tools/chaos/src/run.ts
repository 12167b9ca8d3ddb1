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
import { checkHistory, findLateWrites } from './history.ts'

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
  try {
    await using cluster = await openCluster(folder)
    await cluster.whole()
    clients = startClients(cluster.members, seededRandom(seed + 1), restMs)
    await trouble({ cluster, clients, random: seededRandom(seed), say })
    await cluster.whole()
    // Kills and restarts all members, so that the final reads see only durable state.
    await Promise.all(cluster.members.map((member) => member.kill()))
    await clients.stop()
    for (const member of cluster.members) member.start()
    await cluster.whole()
    await clients.readAll()
    const wrong = checkHistory(clients.history)
    if (wrong.length > 0) throw new Error(`the history is not linearizable:\n${wrong.join('\n')}`)
    const late = findLateWrites(clients.history)
    if (late.length > 0) throw new Error(`there are late writes:\n${late.join('\n')}`)
    await until(() => Promise.all(cluster.members.map((member) => member.status())), {
      what: 'equal hashes on all members',
      is: (all) => all.every(({ comparedIndex }) => comparedIndex > 0),
    })
  } catch (cause) {
    await clients?.stop()
    throw new Error(`the run has failed; logs and data are in ${folder}`, { cause })
  }
  rmSync(folder, { recursive: true })
  const counts = { written: 0, read: 0, refused: 0, watched: 0, unknown: 0 }
  for (const { outcome } of clients.history) counts[outcome.kind] += 1
  const told = Object.entries(counts).map(([kind, count]) => `${count} ${kind}`)
  say(`linearizable, nothing lost, no late write, equal hashes: ${told.join(', ')}`)
  return counts
}

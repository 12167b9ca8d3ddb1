/**
 * Saves each peer's last known log ID, term and index, so that they survive a restart of all members. See
 * docs/formats/peer.md.
 */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { writeFileAtomic } from '@cluster/fs'
import { createSerialQueue, tryOrUndefined } from '@cluster/prelude'
import * as v from 'valibot'
import { PeerLogLossDetector, type ReportedLogPosition } from './peer-logs.ts'

export type PeerLogPositionsFile = ReturnType<typeof openPeerLogPositionsFile>

/** The delay before changed terms and indexes are saved, as they change constantly. A new peer is saved at once. */
const saveDelayMs = 5000

const positionSchema = v.object({ incarnation: v.string(), origin: v.string(), term: v.number(), index: v.number() })
const fileSchema = v.object({ owner: v.string(), peers: v.record(v.string(), positionSchema) })

/**
 * Opens the file with the peers' last known log positions. Call it while the log is open, which locks the directory.
 *
 * @param owner identifies this member's own log. `rm -r DIRECTORY/*` leaves the file behind, and a new log must ignore
 *   it.
 */
export function openPeerLogPositionsFile(directory: string, owner: string) {
  const path = join(directory, '.peer-logs')
  let timer: NodeJS.Timeout | undefined
  const enqueue = createSerialQueue()
  const save = (): void => {
    clearTimeout(timer)
    timer = undefined
    const text = `${JSON.stringify({ owner, peers: logs.all })}\n`
    // A full disk must not stop the member. The older positions in the file remain valid lower bounds.
    enqueue(() => writeFileAtomic(path, text, { mode: 0o600, fsync: true })).catch(() => undefined)
  }
  const logs: PeerLogLossDetector = new PeerLogLossDetector(readPeers(path, owner), (isNewPeer) => {
    if (isNewPeer) save()
    else timer ??= setTimeout(save, saveDelayMs).unref()
  })
  return {
    logs,
    /** Writes pending changes. */
    close: () => {
      if (timer !== undefined) save()
      return enqueue(() => undefined)
    },
  }
}

/** A missing or damaged file counts as empty, because peers report their log positions again when they connect. */
function readPeers(path: string, owner: string): Record<string, ReportedLogPosition> | undefined {
  const stored = tryOrUndefined(() => v.parse(fileSchema, JSON.parse(readFileSync(path, 'utf8'))))
  return stored?.owner === owner ? stored.peers : undefined
}

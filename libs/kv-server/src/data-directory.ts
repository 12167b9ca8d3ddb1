/** Reads a store's data directory without opening or locking it, so the store may be running. Formats: docs/formats. */

import { createMvccStore, createStore, type StoreCommand } from '@cluster/kv-store'
import { messageOf } from '@cluster/prelude'
import { entryHeaderBytes, entryKind, readProposalTimeMs } from '@cluster/replica/internal'
import { type InspectedSnapshot, type LogEntry, type LogFinding, type LogInspection, openSnapshots } from '@cluster/wal'
import { entryToMemberCommands } from './replica/membership-store.ts'
import { applyCommand, createCommandCodec, createStoresRestorer } from './replica/store-machine.ts'
import type { LoggedCommand, Stores } from './replica/stores.ts'

/** The decoded content of a log entry. */
export type DecodedEntry =
  | { readonly kind: 'command'; readonly timeMs: number; readonly command: LoggedCommand }
  /** The empty entry with which a leader starts its term. */
  | { readonly kind: 'empty' }
  /** Bootstraps the cluster or changes its membership. */
  | { readonly kind: 'members'; readonly change: unknown; readonly commands: readonly StoreCommand[] }
  /** An unknown type of entry, or bytes that do not decode. */
  | { readonly kind: 'unknown'; readonly what: string }

/** Decodes a log entry. */
export function decodeLogEntry(entry: LogEntry): DecodedEntry {
  const { kind, data } = entry
  try {
    if (kind === entryKind.empty && data.length === 0) return { kind: 'empty' }
    if (kind === entryKind.empty || kind === entryKind.configuration) {
      return {
        kind: 'members',
        change: JSON.parse(new TextDecoder().decode(data)),
        commands: entryToMemberCommands(entry),
      }
    }
    if (kind !== entryKind.command) return { kind: 'unknown', what: `kind ${kind}, which this version does not know` }
    if (data.length < entryHeaderBytes) return { kind: 'unknown', what: `${data.length} bytes, too few for a command` }
    const timeMs = readProposalTimeMs(new DataView(data.buffer, data.byteOffset), 0)
    return {
      kind: 'command',
      timeMs,
      command: createCommandCodec().decode(new Uint8Array(data.subarray(entryHeaderBytes))),
    }
  } catch (error) {
    return { kind: 'unknown', what: messageOf(error) }
  }
}

/** Restores the store from a snapshot. @throws ClusterError from the log or the store if the snapshot is damaged */
export async function restoreSnapshot(directory: string, at: InspectedSnapshot): Promise<Stores> {
  const restore = createStoresRestorer()
  let isHead = true
  for await (const part of openSnapshots({ directory }).read(at)) {
    // Skip the first part, a header with the snapshot's position and time.
    if (isHead) isHead = false
    else restore.add(part)
  }
  return restore.finish()
}

export type DataDirectoryCheck = {
  readonly findings: readonly LogFinding[]
  /** The store after the last entry. Absent if the snapshot and the log cannot be replayed that far. */
  readonly store?: { readonly index: number; readonly nodeCount: number }
}

/** Checks the whole directory: decodes every entry, restores the newest snapshot, and replays the rest of the log. */
export async function checkDataDirectory(directory: string, inspection: LogInspection): Promise<DataDirectoryCheck> {
  const findings: LogFinding[] = [...inspection.findings]
  const found = (path: string, what: string): void => void findings.push({ severity: 'error', path, offset: 0, what })
  const snapshot = inspection.snapshots.find(({ isWhole }) => isWhole)
  let stores: Stores | undefined
  try {
    stores =
      snapshot === undefined
        ? { store: createStore(), mvcc: createMvccStore() }
        : await restoreSnapshot(directory, snapshot)
  } catch (error) {
    found(snapshot?.path ?? directory, messageOf(error))
  }
  let expected = inspection.firstIndex
  for (const entry of inspection.entries) {
    if (entry.index !== expected) found(directory, `found entry ${entry.index} instead of ${expected}`)
    expected = entry.index + 1
    const meaning = decodeLogEntry(entry)
    if (meaning.kind === 'unknown') found(directory, `entry ${entry.index} of term ${entry.term}: ${meaning.what}`)
    if (entry.index <= (snapshot?.index ?? 0) || stores === undefined) continue
    const { index } = entry
    if (meaning.kind === 'command') applyCommand(stores, meaning.command, { index, timeMs: meaning.timeMs })
    if (meaning.kind === 'members') for (const one of meaning.commands) stores.store.apply(one, { index, timeMs: 0 })
  }
  if (stores === undefined || findings.some(({ severity }) => severity === 'error')) return { findings }
  return { findings, store: { index: stores.store.index, nodeCount: stores.store.nodeCount } }
}

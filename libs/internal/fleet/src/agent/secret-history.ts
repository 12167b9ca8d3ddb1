/**
 * Records on the disk which units have had which sets of secrets, and until when. It holds no value. The journal outlives
 * fleetd's memory, and this tells which of its lines may have a value that can no longer be masked.
 */
import { coalesceCalls } from '@cluster/prelude'
import * as v from 'valibot'
import { parseStoredJson } from '../registry/stored-value.ts'
import type { CheckpointStorage } from './checkpoint.ts'

const historySchema = v.object({
  /** Nothing is known about the lines up to this time. */
  unknownUntilMs: v.number(),
  /** Oldest first. `untilMs` is absent while the machine has the set. */
  uses: v.array(v.object({ set: v.string(), units: v.array(v.string()), untilMs: v.optional(v.number()) })),
})

type Use = { readonly units: Set<string>; untilMs?: number | undefined }

/** Limit of the sets that have left. Older ones are folded into `unknownUntilMs`. */
const pastSetsMax = 500
/** journald may take a while to stamp the last lines of a unit. */
const journalDelayMs = 10_000

type HistoryOptions = {
  /** Without it, the history begins empty and lasts as long as this process. */
  readonly file: CheckpointStorage | undefined
  readonly nowMs: () => number
  readonly onError: (error: unknown) => void
}

export function createSecretHistory({ file, nowMs, onError }: HistoryOptions) {
  const startedMs = nowMs()
  const uses = new Map<string, Use>()
  // A missing or damaged file says nothing about the journal, so it stands for every unit.
  let unknownUntilMs = file === undefined ? Number.NEGATIVE_INFINITY : startedMs
  let isSaved = file === undefined

  const save = coalesceCalls(async (): Promise<void> => {
    if (isSaved) return
    isSaved = true
    const list = Array.from(uses, ([set, { units, untilMs }]) => ({ set, units: [...units], untilMs }))
    await file?.write(JSON.stringify({ unknownUntilMs, uses: list })).catch((error: unknown) => {
      isSaved = false
      onError(error)
    })
  })

  return {
    /** Call it once, before all else. @param present the sets that the machine still has */
    async load(present: ReadonlySet<string>): Promise<void> {
      const text = await file?.read().catch(onError)
      const stored = parseStoredJson(historySchema, text ?? '', Number.POSITIVE_INFINITY)
      if (!stored.ok) return
      unknownUntilMs = stored.value.unknownUntilMs
      isSaved = true
      for (const { set, units, untilMs } of stored.value.uses) {
        const use = { units: new Set(units), untilMs: present.has(set) ? undefined : (untilMs ?? startedMs) }
        uses.set(set, use)
        isSaved &&= use.untilMs === untilMs
      }
    },
    /** Notes that the machine has the set, and that these units may print its values. */
    add(set: string, units: Iterable<string>): void {
      const before = uses.get(set)
      const all = new Set([...(before?.units ?? []), ...units])
      if (before?.units.size === all.size && before.untilMs === undefined) return
      uses.delete(set)
      uses.set(set, { units: all })
      isSaved = false
    },
    /** Notes that the set has left the machine. */
    end(set: string): void {
      const use = uses.get(set)
      if (use === undefined) return
      use.untilMs = nowMs() + journalDelayMs
      const past = [...uses].filter(([, { untilMs }]) => untilMs !== undefined)
      for (const [oldest, { untilMs = 0 }] of past.slice(0, -pastSetsMax)) {
        unknownUntilMs = Math.max(unknownUntilMs, untilMs)
        uses.delete(oldest)
      }
      isSaved = false
    },
    /** Writes the file if anything has changed. After a failure, the next call tries again. */
    save,
    hasHad: (unit: string, set: string): boolean => uses.get(set)?.units.has(unit) ?? false,
    /** The time up to which the unit's lines may have a value of a set that is not masked. */
    unmaskedUntilMs(unit: string, isMasked: (set: string) => boolean): number {
      let latestMs = unknownUntilMs
      for (const [set, { units, untilMs = Number.POSITIVE_INFINITY }] of uses)
        if (units.has(unit) && !isMasked(set)) latestMs = Math.max(latestMs, untilMs)
      return latestMs
    },
  }
}

/**
 * The texts of the units that this machine has. The registry has only the text that a unit should have, but what an
 * update needs depends on the text that the unit has now. A load overwrites that text, so the checkpoint keeps it.
 */
import { readFleetSettings, readOptionsOrEmpty, renderOptions, type UnitOption } from '@cluster/unit-file/internal'
import type { UnitManager, UnitRuntimeState } from '@cluster/unit-manager'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { Checkpointer } from './checkpoint.ts'
import type { ManagedUnits } from './managed-units.ts'
import { type ManagedUnit, unitFileHashAtLaunch } from './unit-fsm.ts'

export type LoadedTexts = ReturnType<typeof createLoadedTexts>

type Runtimes = ReadonlyMap<string, UnitRuntimeState>

/** A run keeps the file set that it began with, which its command line names, and so many of those that came later. */
const laterFileSetsMax = 8

/** The text that a unit is launched with, and the one that it will be launched with if its reload succeeds. */
const hashesInUse = (unit: ManagedUnit) => [unitFileHashAtLaunch(unit), unit.reload?.hash]

export function createLoadedTexts(units: Pick<UnitManager, 'read'>, managed: ManagedUnits, checkpointer: Checkpointer) {
  let known = new Map<string, readonly UnitOption[]>()
  const optionsOf = (hash: string | undefined): readonly UnitOption[] | undefined => known.get(hash ?? '')

  /** Drops the checkpoint's entries for runs that are over, and for texts that no unit is launched with any more. */
  const prune = (runtimes: Runtimes): void => {
    const { launched, launchedTexts, updatedRuns } = checkpointer.record()
    const [texts, runs] = [Object.entries(launchedTexts), Object.entries(updatedRuns)]
    if (texts.length + runs.length === 0) return
    const hashes = new Set([...Object.values(launched), ...managed.entries().flatMap(([, unit]) => hashesInUse(unit))])
    const keptTexts = texts.filter(([hash]) => hashes.has(hash))
    const keptRuns = runs.filter(([unit, { invocation }]) => runtimes.get(unit)?.invocationId === invocation)
    if (keptTexts.length === texts.length && keptRuns.length === runs.length) return
    checkpointer.update({ launchedTexts: Object.fromEntries(keptTexts), updatedRuns: Object.fromEntries(keptRuns) })
  }

  return {
    /** The options of a text that a unit has on disk or was launched with, as of the last `refresh`. */
    optionsOf,
    /** Call it in every round. It reads a unit's file only if the registry has another text. */
    async refresh(runtimes: Runtimes, view: ClusterView): Promise<void> {
      prune(runtimes)
      const next = new Map<string, readonly UnitOption[]>()
      for (const [hash, text] of Object.entries(checkpointer.record().launchedTexts)) {
        next.set(hash, known.get(hash) ?? readOptionsOrEmpty(text))
      }
      for (const [unit, { hash }] of runtimes) {
        if (hash === undefined || next.has(hash)) continue
        const options = known.get(hash) ?? view.unitTexts.get(hash)?.options
        // If the file cannot be read, its text stays unknown, and any change of it restarts the unit.
        const text = options === undefined ? await units.read(unit).catch(() => undefined) : undefined
        const found = text === undefined ? options : readOptionsOrEmpty(text)
        if (found !== undefined) next.set(hash, found)
      }
      known = next
    },
    /** Writes to the checkpoint what the loads of these units are about to overwrite. */
    async saveBeforeLoad(names: readonly string[], runtimes: Runtimes): Promise<void> {
      const replaced = names.filter((unit) => runtimes.has(unit))
      if (replaced.length === 0) return
      const launchedTexts = { ...checkpointer.record().launchedTexts }
      const updatedRuns = { ...checkpointer.record().updatedRuns }
      for (const unit of replaced) {
        const { hash = '', invocationId: invocation } = runtimes.get(unit) ?? {}
        const options = optionsOf(hash)
        if (options && hashesInUse(managed.get(unit)).includes(hash)) launchedTexts[hash] = renderOptions(options)
        if (invocation === undefined) continue
        const { fileSet, secretSet } = readFleetSettings(unit, options ?? [])
        const all = [...new Set([...(updatedRuns[unit]?.fileSets ?? []), ...(fileSet === undefined ? [] : [fileSet])])]
        updatedRuns[unit] = {
          invocation,
          secretSet: updatedRuns[unit]?.secretSet ?? secretSet,
          fileSets: all.filter((_, at) => at === 0 || at >= all.length - laterFileSetsMax),
        }
      }
      checkpointer.update({ launchedTexts, updatedRuns })
      await checkpointer.flushed()
    },
  }
}

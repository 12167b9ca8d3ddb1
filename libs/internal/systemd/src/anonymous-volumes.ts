/**
 * Finds the anonymous volumes of running containers. The engine makes one for each `VOLUME` of an image that no mount
 * covers, and `--rm` deletes it with the container. The engine is asked once after a start, and never while nothing starts.
 */
import type { Clock, Result } from '@cluster/prelude'
import { createSerialQueue } from '@cluster/prelude'
import type { UnitDirectoryEntry, UnitRuntimeState } from '@cluster/unit-manager'

type FinderOptions = {
  /** Whether a file on this machine restricts the unit's rights. Root runs no program that a confined unit names. */
  readonly hasConfiningFile: (unit: string) => boolean
  readonly capture: (argv: readonly string[]) => Promise<Result<string, string>>
  /** Called when an inspection ends, whatever its result. */
  readonly onInspected: (unit: string) => void
  readonly clock: Pick<Clock, 'sleep'>
  /** Ends the inspections. */
  readonly signal: AbortSignal
}

type UnitFile = Pick<UnitDirectoryEntry, 'name' | 'ephemeralContainer'>
type Findings = Pick<UnitRuntimeState, 'anonymousVolumes' | 'isInspecting'>
type Inspection = { readonly invocationId: string | undefined; findings: Findings }

const mountsFormat = '{{range .Mounts}}{{println .Name .Destination}}{{end}}'
/** The waits before each attempt. A unit with `Type=simple` is active before its container exists. */
const delaysMs = [0, 1000, 4000]

/** Returns a function that adds the findings to the states of all units, and inspects those that have started. */
export function createAnonymousVolumeFinder({ hasConfiningFile, capture, onInspected, clock, signal }: FinderOptions) {
  const inspections = new Map<string, Inspection>()
  const enqueue = createSerialQueue()

  async function findPaths(argv: readonly string[], isCurrent: () => boolean): Promise<readonly string[]> {
    for (const delayMs of delaysMs) {
      if (delayMs > 0) await clock.sleep(delayMs, signal)
      const output = await enqueue(() => (isCurrent() ? capture(argv) : undefined))
      if (output === undefined) break
      if (output.ok) return Array.from(output.value.matchAll(/^[\da-f]{64} (.+)/gm), ([, path = '']) => path).sort()
    }
    return []
  }

  function inspect({ name: unit, ephemeralContainer }: UnitFile, { invocationId, job }: UnitRuntimeState): void {
    const inspection: Inspection = { invocationId, findings: {} }
    inspections.set(unit, inspection)
    if (ephemeralContainer === undefined || hasConfiningFile(unit)) return
    // No client waits for a run that an earlier process has started, and each change of a state is a write to the store.
    if (job !== undefined) inspection.findings = { isInspecting: true }
    const argv = [ephemeralContainer.client, 'container', 'inspect', '--format', mountsFormat, ephemeralContainer.name]
    void findPaths(argv, () => inspections.get(unit) === inspection && !signal.aborted)
      // The result is only advice.
      .catch(() => [])
      .then((paths) => {
        inspection.findings = paths.length === 0 ? {} : { anonymousVolumes: paths }
        onInspected(unit)
      })
  }

  return (
    files: readonly UnitFile[],
    states: ReadonlyMap<string, UnitRuntimeState>,
  ): ReadonlyMap<string, UnitRuntimeState> => {
    for (const unit of inspections.keys()) if (!states.has(unit)) inspections.delete(unit)
    const completed = new Map(states)
    for (const file of files) {
      const state = states.get(file.name)
      if (state?.subState !== 'running') continue
      const known = inspections.get(file.name)
      // `Restart=` brings the same container back, so a crash loop needs no further inspections.
      if (known === undefined || (known.invocationId !== state.invocationId && state.restarts === undefined))
        inspect(file, state)
      completed.set(file.name, { ...state, ...inspections.get(file.name)?.findings })
    }
    return completed
  }
}

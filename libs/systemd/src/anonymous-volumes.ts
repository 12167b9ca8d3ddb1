/**
 * Finds the anonymous volumes of running containers. The engine makes one for each `VOLUME` of an image that no mount
 * covers, and `--rm` deletes it with the container. The engine is asked once after a start, and never while nothing starts.
 */
import type { Clock, Result } from '@cluster/prelude'
import { createSerialQueue } from '@cluster/prelude/internal'
import { readOptionsOrEmpty } from '@cluster/unit-file'
import { findNamedContainers } from '@cluster/unit-file/internal'
import type { UnitRuntimeState } from '@cluster/unit-manager'
import { isConfined } from '@cluster/unit-manager/internal'

type FinderOptions = {
  readonly readText: (unit: string) => Promise<string | undefined>
  /** Whether a file on this machine restricts the unit's rights. Root runs no program that a confined unit names. */
  readonly hasConfiningFile: (unit: string) => boolean
  readonly capture: (argv: readonly string[]) => Promise<Result<string, string>>
  readonly onFound: (unit: string) => void
  readonly clock: Pick<Clock, 'sleep'>
  /** Ends the inspections. */
  readonly signal: AbortSignal
}

type Inspection = { readonly invocationId: string | undefined; paths?: readonly string[] }

const mountsFormat = '{{range .Mounts}}{{println .Name .Destination}}{{end}}'
/** The waits before each attempt. A unit with `Type=simple` is active before its container exists. */
const delaysMs = [0, 1000, 4000]

/** Returns a function that adds `anonymousVolumes` to the states of all units, and inspects those that have started. */
export function createAnonymousVolumeFinder({
  readText,
  hasConfiningFile,
  capture,
  onFound,
  clock,
  signal,
}: FinderOptions) {
  const inspections = new Map<string, Inspection>()
  const enqueue = createSerialQueue()

  async function inspect(unit: string, inspection: Inspection): Promise<void> {
    const options = readOptionsOrEmpty((await readText(unit)) ?? '')
    const container = findNamedContainers(unit, options).find((run) => run.options.includes('--rm'))
    if (container === undefined || isConfined(options) || hasConfiningFile(unit)) return
    const argv = [container.client, 'container', 'inspect', '--format', mountsFormat, container.name]
    for (const delayMs of delaysMs) {
      if (delayMs > 0) await clock.sleep(delayMs, signal)
      const output = await enqueue(() =>
        inspections.get(unit) === inspection && !signal.aborted ? capture(argv) : undefined,
      )
      if (output === undefined) return
      if (!output.ok) continue
      const paths = Array.from(output.value.matchAll(/^[\da-f]{64} (.+)/gm), ([, path = '']) => path).sort()
      if (paths.length === 0) return
      inspection.paths = paths
      return onFound(unit)
    }
  }

  return (states: ReadonlyMap<string, UnitRuntimeState>): ReadonlyMap<string, UnitRuntimeState> => {
    for (const unit of inspections.keys()) if (!states.has(unit)) inspections.delete(unit)
    const completed = new Map(states)
    for (const [unit, state] of states) {
      const { subState, invocationId, restarts } = state
      if (subState !== 'running') continue
      const known = inspections.get(unit)
      // `Restart=` brings the same container back, so a crash loop needs no further inspections.
      if (known?.paths !== undefined && (known.invocationId === invocationId || restarts !== undefined))
        completed.set(unit, { ...state, anonymousVolumes: known.paths })
      else if (known === undefined || (known.invocationId !== invocationId && restarts === undefined)) {
        const inspection = { invocationId }
        inspections.set(unit, inspection)
        // The result is only advice, and the caller's next `list` reports a directory that cannot be read.
        inspect(unit, inspection).catch(() => undefined)
      }
    }
    return completed
  }
}

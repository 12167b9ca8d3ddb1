/**
 * An overlay's keys, subnet files and kernel states, recorded from flannel. Each file is replayed with our flanneld in
 * network namespaces, on a store with the API that the release spoke. Needs root.
 */
import { missingForOverlay, type StoreKind } from '@cluster/lab/overlay'
import { requireBuilt } from '../programs.ts'
import { isJsonObject, objectsIn, type RecordedCase, textIn } from '../recorded-cases.ts'
import { type DifferencesByPhase, playOverlay } from '../replay/overlay-script.ts'
import type { VectorFolder, VectorSet } from '../vector-set.ts'

/**
 * The flannel releases whose recorded state we must match, with the store for each: a widely used release for the
 * etcd v2 API, and one for v3. Recordings of other releases only document differences.
 */
const stores: Readonly<Record<string, StoreKind>> = { 'v0.9.1': 'kvd', 'v0.20.2': 'etcd-v3' }

const storeOf = (script: RecordedCase): StoreKind | undefined => stores[String(script['release'])]

/** How many files are replayed concurrently. Each starts four hosts, and the limit assumes two CPUs. */
const playsAtOnce = 3

export const flannelLab: VectorSet = {
  name: 'flannel-lab',
  cases: (folder, programs) => {
    const wanted = scripts(folder).filter(({ script }) => storeOf(script) !== undefined)
    const plays = new Map<number, Promise<DifferencesByPhase>>()
    // Each phase builds on the previous one, so a whole file is replayed once, when its first case runs. The next
    // files start at the same time, because a replay mostly waits.
    const played = (index: number): Promise<DifferencesByPhase> | undefined => {
      for (const [at, { script }] of wanted.entries()) {
        if (at < index || at >= index + playsAtOnce || plays.has(at)) continue
        const play = playWith(programs.flanneld, programs.kvd, script)
        // Avoids an unhandled rejection. The cases that await this play still get the error.
        play.catch(() => undefined)
        plays.set(at, play)
      }
      return plays.get(index)
    }
    return wanted.flatMap(({ file, script }, index) =>
      objectsIn(script, 'phases').map((phase) => {
        const name = textIn(phase, 'name')
        return {
          name: `${file}: ${name}`,
          run: async () =>
            (await played(index))?.get(name) ?? [
              { at: 'the phase', expected: 'is reached', actual: 'an earlier one failed' },
            ],
        }
      }),
    )
  },
  notes: (folder) => [
    ...scripts(folder)
      .filter(({ script }) => storeOf(script) === undefined)
      .map(({ file }) => `${file} is of another release; its differences: docs/rules/flannel.md`),
    'behaviour-etcd.json is not for a runner: its cases are tests of tools/lab/e2e-overlay',
  ],
  obstacles: () => missingForOverlay('etcd-v3'),
}

async function playWith(
  flanneld: readonly string[],
  kvd: readonly string[],
  script: RecordedCase,
): Promise<DifferencesByPhase> {
  requireBuilt(flanneld)
  requireBuilt(kvd)
  const programs = { flanneld: flanneld.at(-1) ?? '', kvd: kvd.at(-1) ?? '' }
  return playOverlay(script, programs, storeOf(script) === 'etcd-v3' ? { kind: 'etcd-v3' } : undefined)
}

const scripts = (folder: VectorFolder): readonly { readonly file: string; readonly script: RecordedCase }[] =>
  folder.files
    .filter((file) => file.endsWith('.json'))
    .flatMap((file) => {
      const script = folder.readJson(file)
      return isJsonObject(script) && Array.isArray(script['phases']) ? [{ file, script }] : []
    })

/** Runs scripts of the simulated operator in workers: by themselves, by their seeds, and to shrink them. */
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { drawScript } from './operator/draw-script.ts'
import type { runScript, ScriptOutcome } from './operator/run-script.ts'
import { shrinkScript } from './operator/shrink.ts'
import { failureKey } from './oracle/promises.ts'

export type ScriptRunner = AsyncDisposable & { readonly run: typeof runScript }

/** A worker keeps about 4 MB of each run, so a long search replaces it after this many. */
const runsPerWorker = 200

/**
 * Scripts run only from a bundle. With modules, a command's first `import()` would take real time, during which virtual
 * time goes on. `run` rejects if a daemon or a command throws.
 */
export function openScriptRunner(bundle: string): ScriptRunner {
  let worker = new Worker(bundle, { eval: true })
  let runs = 0
  return {
    async run(...request) {
      if (++runs % runsPerWorker === 0) {
        await worker.terminate()
        worker = new Worker(bundle, { eval: true })
      }
      worker.postMessage(request)
      const [outcome] = await once(worker, 'message').catch((cause: unknown) => {
        throw new Error(`an exception has ended this script:\n${request[0].join('\n')}`, { cause })
      })
      return outcome
    },
    [Symbol.asyncDispose]: async () => void (await worker.terminate()),
  }
}

/** Runs the seeds from `first` on, in order, on all runners, until `shouldRun` refuses one. */
export async function runOperatorSeeds(
  runners: readonly ScriptRunner[],
  first: number,
  shouldRun: (seed: number) => boolean,
  onOutcome: (seed: number, outcome: ScriptOutcome) => void,
): Promise<void> {
  let next = first
  const work = async ({ run }: ScriptRunner): Promise<void> => {
    for (let seed = next++; shouldRun(seed); seed = next++) onOutcome(seed, await run(drawScript(seed)))
  }
  await Promise.all(runners.map(work))
}

/** A short script that still has the failure with this key. */
export const shrinkFailure = (
  { run }: ScriptRunner,
  script: readonly string[],
  key: string,
): Promise<readonly string[]> =>
  shrinkScript(script, async (lines) => (await run(lines, key)).failures.find((each) => failureKey(each) === key)?.line)

/** `npm run simulate -- --operator`: looks for a failure, shrinks it, and prints it. */
import { getOrCreate } from '@cluster/prelude'
import { drawScript } from './operator/draw-script.ts'
import { failureKey } from './oracle/promises.ts'
import { openScriptRunner, runOperatorSeeds, type ScriptRunner, shrinkFailure } from './run-operator.ts'
import type { SeedsPlan } from './run-seeds.ts'

type Search = {
  readonly bundle: string
  /** The key of the one failure to look for. Default: any. */
  readonly find: string | undefined
  readonly print: (line: string) => void
}

const isSought = ({ find }: Search, key: string): boolean => find === undefined || key === find

/** Runs seeds until one has a failure that is sought, and prints a table of all failures. Gives that seed. */
export async function searchSeeds(
  search: Search,
  { first, count, workerCount, isTimeUp, onProgress }: SeedsPlan,
): Promise<number | undefined> {
  const { bundle, print } = search
  const runners = Array.from({ length: Math.min(workerCount, count) }, () => openScriptRunner(bundle))
  const seedsByKey = new Map<string, number[]>()
  const startMs = performance.now()
  let [done, failed] = [0, Infinity]
  await runOperatorSeeds(
    runners,
    first,
    (seed) => seed < Math.min(first + count, failed) && !isTimeUp(),
    (seed, { failures }) => {
      for (const key of failures.map(failureKey)) {
        getOrCreate(seedsByKey, key, () => []).push(seed)
        if (isSought(search, key)) failed = Math.min(failed, seed)
      }
      onProgress(++done)
    },
  ).finally(() => Promise.all(runners.map((runner) => runner[Symbol.asyncDispose]())))
  for (const [key, seeds] of [...seedsByKey].sort())
    print(`${key.padEnd(42)} ${String(seeds.length).padStart(4)} times, first in seed ${Math.min(...seeds)}`)
  const seconds = (performance.now() - startMs) / 1000
  print(`${done} seeds in ${seconds.toFixed(0)} s: ${Math.round((done / seconds) * 3600)} an hour`)
  if (failed === Infinity && search.find !== undefined) print(`no seed has a failure with the key ${search.find}`)
  if (failed === Infinity) return undefined
  await showScript(search, drawScript(failed))
  return failed
}

/** Prints the transcript of a script; if it has a failure that is sought, that of the shrunk script. Gives whether it has. */
export async function showScript(search: Search, script: readonly string[]): Promise<boolean> {
  await using runner = openScriptRunner(search.bundle)
  const { failures, transcript } = await runner.run(script)
  const key = failures.map(failureKey).find((each) => isSought(search, each))
  search.print(key === undefined ? transcript.join('\n') : await renderShrunk(runner, script, key))
  return key !== undefined
}

async function renderShrunk(runner: ScriptRunner, script: readonly string[], key: string): Promise<string> {
  const shrunk = await shrinkFailure(runner, script, key)
  const { failures, transcript } = await runner.run(shrunk)
  const detail = failures.find((each) => failureKey(each) === key)?.detail
  return ['', ...transcript, '', `# ${key}: ${detail}`, ...shrunk, ''].join('\n')
}

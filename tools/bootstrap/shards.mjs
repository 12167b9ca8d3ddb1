/** Packs the system suites into shards, from their measured durations. */
import { readFileSync, writeFileSync } from 'node:fs'
import { systemSuites } from '../config/system-suites.mjs'
import { needs } from './needs.mjs'

/** The suites that run at once. They mostly wait for machines, so three fit on two cores. */
export const parallelSuites = 3

/** A shard may take 20 minutes. The rest is for `npm ci` and the build, which take two to three. */
export const shardSecondsMax = 16 * 60

/** The duration that is assumed for a suite until `--record` has saved its own. */
const unmeasuredSeconds = 240

const secondsFile = new URL('../config/system-seconds.json', import.meta.url)

/** The duration of each suite by name: beside two others, unless it is exclusive. */
export const measuredSeconds = JSON.parse(readFileSync(secondsFile, 'utf8'))

/** Saves the durations that `secondsOf` knows, and drops those of suites that no longer exist. */
export function recordSeconds(secondsOf) {
  const entries = systemSuites.map((suite) => [suite.name, secondsOf(suite) ?? measuredSeconds[suite.name]])
  writeFileSync(secondsFile, `${JSON.stringify(Object.fromEntries(entries), undefined, 2)}\n`)
}

/** The order in which suites start, so that a long one does not run alone at the end. */
export const longestFirst = (suites, seconds = measuredSeconds) =>
  suites.toSorted((one, other) => (seconds[other.name] ?? unmeasuredSeconds) - (seconds[one.name] ?? unmeasuredSeconds))

/** The expected duration of a shard on a fresh machine, with the set-up of its needs. */
export function estimateSeconds(suites, seconds = measuredSeconds) {
  const lanes = Array(parallelSuites).fill(0)
  let exclusiveSeconds = 0
  for (const { name, isExclusive } of longestFirst(suites, seconds)) {
    const own = seconds[name] ?? unmeasuredSeconds
    if (isExclusive) exclusiveSeconds += own
    else lanes[lanes.indexOf(Math.min(...lanes))] += own
  }
  const needed = [...new Set(suites.flatMap((suite) => suite.needs))]
  return needed.reduce((sum, need) => sum + needs[need].seconds, exclusiveSeconds + Math.max(...lanes))
}

/** Cuts the list into shards. It keeps the order, so that neighbours share their set-up. */
export function packShards(suites = systemSuites, seconds = measuredSeconds) {
  const shards = []
  for (const suite of suites) {
    const last = shards.at(-1)
    if (last !== undefined && estimateSeconds([...last, suite], seconds) <= shardSecondsMax) last.push(suite)
    else shards.push([suite])
  }
  return shards
}

/** The soak: each kind of randomized testing in turn, with new seeds, for an equal share of the time. */
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { filesOf } from '../config/system-suites.mjs'
import { pathWith } from './needs.mjs'
import { print, Refusal, repository, step } from './prepare.mjs'
import { labNameOf, removeLab } from './suite-lab.mjs'

export const soakMinutes = 8

const simulate = ['tools/simulate/dist/simulate.js']
const conformance = ['tools/conformance/dist/conformance.js']
const vitest = ['node_modules/vitest/vitest.mjs', 'run', '--config=tools/config/vitest.workspace.config.ts']

/** Seeds of consecutive rounds are this far apart, because a round counts upwards from its seed. */
const seedsPerRound = 1000

/** A round is killed after this time. A continuous one has its share of the minutes in addition. */
const roundTimeoutMinutes = 15

/**
 * `round` gives Node's arguments for some 15 to 60 seconds of work. A round depends only on its seed, so that
 * `npm test -- soak PART --seed N` begins by repeating it. A part that `isContinuous` has one round instead, which lasts
 * for its share of the minutes, and whose output is printed as it comes.
 */
export const soakParts = [
  { name: 'store', needs: [], round: (seed) => [...simulate, `--from=${seed}`, '--seeds=340'] },
  { name: 'rollouts', needs: [], round: (seed) => [...simulate, '--rollouts', `--from=${seed}`, '--seeds=500'] },
  { name: 'operator', needs: [], round: (seed) => [...simulate, '--operator', `--from=${seed}`, '--seeds=50'] },
  { name: 'properties', needs: [], round: (seed) => [...vitest, ...draw(seed, 4, /'fast-check'|\/sample-size'/)] },
  { name: 'fuzz', needs: [], round: (seed) => [...vitest, ...draw(seed, 4, /\/support\/fuzz'/)] },
  {
    name: 'differential-v2',
    needs: ['etcd'],
    round: (seed) => [...conformance, 'differential', `--seed=${seed}`, '--requests=4000'],
  },
  {
    name: 'differential-v3',
    needs: ['etcd35'],
    round: (seed) => [...conformance, 'differential-v3', `--seed=${seed}`, '--requests=4000'],
  },
  { name: 'kill', needs: [], round: (seed) => [...conformance, 'kill', `--seed=${seed}`, '--kills=10'] },
  { name: 'embedded', needs: [], round: () => [...vitest, 'tools/chaos/test/embedded-store.test.ts'] },
  {
    name: 'chaos',
    needs: ['lab'],
    round: (seed) => ['tools/chaos/dist/chaos.js', 'storm', `--seed=${seed}`, '--minutes=0.8', '--safety-only'],
  },
  {
    name: 'week',
    needs: ['package', 'rootfs-shop'],
    isContinuous: true,
    // Its machines take two minutes to set up, which a shorter round would not repay.
    round: (seed, minutes) => ['tools/lab/dist/week.js', `--seed=${seed}`, `--minutes=${Math.max(minutes, 2)}`],
  },
]

/** `count` of the test files whose source matches, chosen by the seed. */
function draw(seed, count, source) {
  const rank = (file) => createHash('sha256').update(`${seed} ${file}`).digest().readUInt32BE()
  return filesOf({ files: ['{libs/*,libs/internal/*,apps/*,tools/conformance}/{src,test}/**/!(*.system).test.ts'] })
    .filter((file) => source.test(readFileSync(`${repository}/${file}`, 'utf8')))
    .sort((one, other) => rank(one) - rank(other))
    .slice(0, count)
}

/**
 * Runs rounds of each part until its share of the time is over, or a round fails. Every part gets at least one round.
 *
 * @returns the counts of each round
 */
export async function runSoak(parts, { minutes, seed, signal }) {
  print(`soak: seed ${seed}`)
  const startMs = performance.now()
  const shareMinutes = minutes / parts.length
  const results = []
  for (const [index, part] of parts.entries()) {
    const endMs = startMs + (index + 1) * shareMinutes * 60_000
    for (let roundSeed = seed; !signal.aborted; roundSeed += seedsPerRound) {
      const failure = await runRound(part, roundSeed, shareMinutes, signal)
      if (signal.aborted) break
      results.push(failure === undefined ? { passed: 1, failed: 0 } : { passed: 0, failed: 1 })
      const flags = `--seed ${roundSeed}${part.isContinuous ? ` --minutes ${shareMinutes}` : ''}`
      if (failure !== undefined) print(`${failure}\nagain: npm test -- soak ${part.name} ${flags}`)
      if (failure !== undefined || part.isContinuous || performance.now() >= endMs) break
    }
  }
  return results
}

/** Gives the output of a round that has failed. */
async function runRound(part, seed, minutes, signal) {
  const { name, needs, round, isContinuous } = part
  const variables = { CLUSTER_TEST_SAMPLE: 'full', CLUSTER_TEST_SEED: seed, FUZZ_SEED: seed, FUZZ_MINUTES: 0.1 }
  // Without nx's variable, vitest prints its own report, and the soak's closing line is the only one.
  const env = {
    ...process.env,
    ...variables,
    PATH: pathWith(needs),
    NX_TASK_HASH: '',
    CLUSTER_LAB_NAME: labNameOf(part),
  }
  const onLine = isContinuous ? print : undefined
  // timeout(1) kills the whole process group, including a worker that is in a busy loop and handles no signal.
  const limit = ['--verbose', '--signal=KILL', `${roundTimeoutMinutes + (isContinuous ? minutes : 0)}m`]
  try {
    const command = [...limit, process.execPath, ...round(seed, minutes)]
    await step(`${name}, seed ${seed}`, 'timeout', command, { env, onLine, signal })
    return undefined
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    return isContinuous ? error.message.split('\n').at(-1) : error.message
  } finally {
    removeLab(part)
  }
}

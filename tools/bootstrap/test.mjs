/**
 * `npm test [-- TIER]`: installs what the tests need, lets nx run them, and closes with the line "N passed, N failed".
 * CONTRIBUTING.md describes the tiers; tools/config/nx-targets.mjs declares their targets.
 */
import { randomInt } from 'node:crypto'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { lintCommands } from '../config/nx-targets.mjs'
import { packagedCluster, systemSuites } from '../config/system-suites.mjs'
import { obstaclesTo, provide, requireNeed } from './needs.mjs'
import { renderTable, runNx } from './nx-tasks.mjs'
import { build, ensurePackages, ensurePromtool, print, Refusal, runMain } from './prepare.mjs'
import { estimateSeconds, longestFirst, measuredSeconds, packShards, parallelSuites, recordSeconds } from './shards.mjs'
import { runSoak, soakMinutes, soakParts } from './soak.mjs'
import { removeLab } from './suite-lab.mjs'

const shards = packShards()
const usage = `usage: npm test                              lint, all tests in virtual time or on loopback, one packaged cluster
       npm test -- changed [COMMIT]          lint, and the libraries and programs affected since COMMIT (main)
       npm test -- system [SHARD | SUITE]…   the lab, real peers and the browser: shards 1 to ${shards.length}, by default all
       npm test -- system --list             the suites of each shard; * marks one without a measured duration
       npm test -- soak [PART]… [--minutes M] [--seed N]
                                             random runs with new seeds: ${soakMinutes} minutes by default, and at least a round of each part
       npm test -- all                       everything that is not yet green on these inputs, and a table

--record, with system or all, saves the durations from which shards are packed.`

const lints = Object.keys(lintCommands)
const defaultTargets = ['test-packages', ...lints]
const targetOf = ({ name }) => `suite-${name}`
const interruption = new AbortController()
const nx = (targets, ...flags) => runNx(['run-many', '-t', ...targets, ...flags], interruption.signal)

const tiers = {
  '': { wordsMax: 0, run: runDefault },
  changed: { wordsMax: 1, run: runChanged },
  system: { options: { list: { type: 'boolean' }, record: { type: 'boolean' } }, run: runSystem },
  soak: { options: { minutes: { type: 'string' }, seed: { type: 'string' } }, run: runSoakTier },
  all: { wordsMax: 0, options: { record: { type: 'boolean' } }, run: runAll },
}

await runMain(async () => {
  const [name = '', ...args] = process.argv.slice(2)
  if (process.argv.includes('--help')) return print(usage)
  if (!Object.hasOwn(tiers, name)) refuse(`there is no tier ${name}`)
  const { positionals, values } = parseTierArguments(tiers[name], args)
  if (values.list) return listShards()
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => interruption.abort())
  const { results, isComplete = true } = await tiers[name].run(positionals, values)
  const sum = (key) => results.reduce((total, result) => total + result[key], 0)
  if (!isComplete) print('incomplete: not every suite has run and passed')
  print(`${interruption.signal.aborted ? 'interrupted after' : 'total time:'} ${Math.round(process.uptime())} s`)
  print(`${sum('passed')} passed, ${sum('failed')} failed`)
  if (interruption.signal.aborted) return 130
  return isComplete && sum('failed') === 0 && sum('passed') > 0 ? 0 : 1
})

function refuse(why) {
  throw new Refusal(`${why}\n\n${usage}`, 2)
}

function parseTierArguments({ options = {}, wordsMax = Number.POSITIVE_INFINITY }, args) {
  const parsed = parseArgs({ args, options, allowPositionals: true, strict: false })
  for (const [flag, value] of Object.entries(parsed.values)) {
    if (!Object.hasOwn(options, flag)) refuse(`this tier has no flag --${flag}`)
    if (options[flag].type === 'string' && value === true) refuse(`--${flag} needs a value`)
  }
  if (parsed.positionals.length > wordsMax) refuse(`unexpected argument ${parsed.positionals[wordsMax]}`)
  return parsed
}

function listShards() {
  for (const [index, suites] of shards.entries()) {
    const minutes = Math.ceil(estimateSeconds(suites) / 60)
    const names = suites.map(({ name }) => (name in measuredSeconds ? name : `${name}*`))
    print(`${index + 1} (${minutes} min): ${names.join(' ')}`)
  }
}

/** Installs what the suites need. It names those that cannot run on this host, and returns the others. */
async function prepare(suites) {
  const runnable = []
  for (const suite of suites) {
    if (interruption.signal.aborted) break
    const obstacles = await provide(suite.needs)
    if (obstacles.length === 0) runnable.push(suite)
    else print(`not run: ${suite.name}: ${obstacles.join('; ')}`)
  }
  return runnable
}

/** Runs nx on the suites and on further targets. */
async function runSuites(suites, targets, parallel) {
  const results = await nx([...longestFirst(suites).map(targetOf), ...targets], `--parallel=${parallel}`)
  // nx kills an interrupted suite before that can remove its lab.
  const hasEnded = (suite) => results.some(({ id }) => id === `cluster:${targetOf(suite)}`)
  for (const suite of suites) if (!hasEnded(suite)) removeLab(suite)
  return results
}

async function runDefault() {
  // The type checker and esbuild are Go programs. With Go's default, they spend a quarter of their time collecting garbage.
  const hasGoSetting = 'GOGC' in process.env
  process.env.GOGC ??= '400'
  const installed = ensurePackages()
  const fromDebian = requireNeed('tools').then(() => prepare([packagedCluster]))
  const [suites] = await Promise.all([fromDebian, installed, fromDebian.then(() => ensurePromtool(installed))])
  const results = await runSuites(suites, defaultTargets, availableParallelism())
  // Under `all`, etcd and the other peers that are written in Go follow, and must run with their defaults.
  if (!hasGoSetting) delete process.env.GOGC
  if (suites.length > 0) return { results }
  print('not run: the packaged cluster of three machines, which needs root on Debian')
  // A host that cannot have the lab passes without it. One on which its installation has failed does not.
  return { results, isComplete: obstaclesTo(packagedCluster.needs).length > 0 }
}

async function runChanged([base = 'main']) {
  await requireNeed('tools')
  await ensurePackages()
  await ensurePromtool()
  const affected = ['affected', '-t', 'test', `--base=${base}`, '--exclude=tag:layer:tool', '--parallel=3']
  return { results: [...(await nx(lints, '--parallel=2')), ...(await runNx(affected, interruption.signal))] }
}

async function runSystem(words, { record }) {
  const named = words.flatMap(
    (word) =>
      shards[Number(word) - 1] ??
      [packagedCluster, ...systemSuites].find(({ name }) => name === word) ??
      refuse(`there is no shard or suite ${word}`),
  )
  await ensurePackages()
  await requireNeed('tools')
  const wanted = words.length === 0 ? systemSuites : named
  const suites = await prepare(wanted)
  if (suites.length === 0) return { results: [] }
  await ensurePromtool()
  const results = []
  for (const isExclusive of [false, true]) {
    const batch = suites.filter((suite) => Boolean(suite.isExclusive) === isExclusive)
    if (batch.length > 0) results.push(...(await runSuites(batch, [], isExclusive ? 1 : parallelSuites)))
  }
  const green = results.filter(({ state }) => state === 'green')
  if (record) recordSeconds((suite) => green.find(({ id }) => id === `cluster:${targetOf(suite)}`)?.seconds)
  return { results, isComplete: suites.length === wanted.length }
}

async function runSoakTier(words, { minutes = soakMinutes, seed = String(randomInt(1, 2 ** 30)) }) {
  if (!(Number(minutes) > 0)) refuse('--minutes needs a number above 0')
  if (!/^[1-9]\d*$/.test(seed)) refuse('--seed needs a whole number above 0')
  const names = soakParts.map(({ name }) => name)
  const named = words.map(
    (word) => soakParts[names.indexOf(word)] ?? refuse(`the soak's parts are ${names.join(', ')}`),
  )
  await ensurePackages()
  const wanted = words.length === 0 ? soakParts : named
  const parts = await prepare(wanted)
  // Under `all`, the soak is a task of nx, which has built the programs.
  if (process.env.NX_TASK_HASH === undefined) await build(['tag:layer:app', 'tag:layer:tool'])
  return {
    results: await runSoak(parts, { minutes: Number(minutes), seed: Number(seed), signal: interruption.signal }),
    isComplete: parts.length === wanted.length,
  }
}

async function runAll(_words, flags) {
  const { results } = await runDefault()
  results.push(...(await nx(['planted-bugs'])), ...(await runSystem([], flags)).results)
  if ((await prepare(soakParts)).length === soakParts.length) results.push(...(await nx(['soak'])))
  const targets = [...defaultTargets, 'planted-bugs', ...[packagedCluster, ...systemSuites].map(targetOf), 'soak']
  const expected = targets.map((target) => `cluster:${target}`)
  print(['', ...renderTable(expected, results), ''].join('\n'))
  const green = expected.filter((id) => results.some((result) => result.id === id && result.state === 'green'))
  const isComplete = green.length === expected.length
  print(`${green.length} of ${expected.length} suites are green on these inputs`)
  if (!isComplete) print('To run only the others, repeat: npm test -- all')
  return { results, isComplete }
}

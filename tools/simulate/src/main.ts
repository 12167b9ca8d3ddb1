/** `npm run simulate`: runs simulated clusters on all cores, until one violates an invariant. */
import { existsSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { setFlagsFromString } from 'node:v8'
import { dataBugs, type Mutation, operatorBugs, replicationBugs, rolloutBugs } from '@cluster/mutation'
import { messageOf, nearestWord } from '@cluster/prelude'
import { bundleSimulation } from './bundle.ts'
import { drawScript } from './operator/draw-script.ts'
import { parseScript, scriptLines } from './operator/script.ts'
import { searchSeeds, showScript } from './operator-command.ts'
import { isFailureKey, promises } from './oracle/promises.ts'
import { runSeeds, type SeedsPlan, type SeedsRun } from './run-seeds.ts'
import type { RangeResult } from './seed-worker.ts'

const usage = `usage: npm run simulate -- [--seeds N | --minutes M] [--from S] [--workers W] [--plant BUG,… | --plant all]
       npm run simulate -- --seed S [--seeds N] [--plant BUG]
       npm run simulate -- --list
       npm run simulate -- --operator [--script FILE] [--find PROMISE/CAUSE]

Each seed is one run of a cluster under random faults, in virtual time. Stops at the first seed that violates an
invariant, prints its transcript, and exits with 1. --plant puts a known bug into the code: then finding it is success.
With several bugs, or all, they are tried one after the other, and the first seed that finds each is printed.
--rollouts, with any of these, simulates the updates of an application instead of the store.
--operator simulates a person who runs workloads with fleetctl, and shrinks the first failure.
--script runs a file instead of seeds, and --find looks for one failure.`

const print = (line: string): void => {
  process.stdout.write(`${line}\n`)
}

const options = {
  seeds: { type: 'string' },
  minutes: { type: 'string' },
  from: { type: 'string', default: '1' },
  seed: { type: 'string' },
  workers: { type: 'string', default: String(availableParallelism()) },
  plant: { type: 'string' },
  rollouts: { type: 'boolean', default: false },
  operator: { type: 'boolean', default: false },
  script: { type: 'string' },
  find: { type: 'string' },
  list: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const

function parseFlags() {
  try {
    return parseArgs({ options }).values
  } catch (error) {
    refuse(messageOf(error))
    process.exit()
  }
}

const values = parseFlags()
const numbers = [
  values.seeds ?? (values.seed === undefined ? '2000' : '1'),
  values.minutes ?? '1',
  values.seed ?? values.from,
  values.workers,
].map(Number)
const plantedBugs = values.operator
  ? [...operatorBugs, ...dataBugs.filter(({ test: [file] }) => file.startsWith('tools/simulate/')), ...rolloutBugs]
  : values.rollouts
    ? rolloutBugs
    : replicationBugs
const names = plantedBugs.map(({ name }) => name)
const wanted = values.plant === 'all' ? names : (values.plant?.split(',') ?? [])
const unknown = wanted.find((name) => !names.includes(name))
const bugs = plantedBugs.filter(({ name }) => wanted.includes(name))
const [bug] = bugs
// Both src/main.ts and dist/simulate.js are three folders below the root.
const root = fileURLToPath(new URL('../../../', import.meta.url))

if (values.help) print(usage)
else if (values.list) for (const { name, about } of plantedBugs) print(`${name.padEnd(24)} ${about}`)
else if (numbers.some((number) => !(number > 0)))
  refuse('--seeds, --minutes, --from, --seed and --workers need a number above 0')
else if (unknown !== undefined) {
  const near = nearestWord(unknown, names)
  refuse(`there is no bug ${unknown}${near === undefined ? '' : `, but there is ${near}`}`)
} else if (values.operator && (values.rollouts || bugs.length > 1))
  refuse('--operator takes one bug at most, and no --rollouts')
else if (values.find !== undefined && !isFailureKey(values.find))
  refuse(`--find needs PROMISE/CAUSE, such as budget/step; the promises are ${Object.keys(promises).join(', ')}`)
else if (values.operator) await simulateOperator()
else if (values.script !== undefined || values.find !== undefined) refuse('--script and --find need --operator')
else process.exitCode = bugs.length > 1 ? await findAll() : await findOne()

function refuse(why: string): void {
  process.stderr.write(`${why}\n\n${usage}\n`)
  process.exitCode = 2
}

async function simulateOperator(): Promise<void> {
  const path = values.script && resolve(process.env['INIT_CWD'] ?? '', values.script)
  if (path !== undefined && !existsSync(path)) return refuse(`there is no script ${path}`)
  const plan = planSeeds()
  const lines = path === undefined ? drawScript(plan.first) : scriptLines(readFileSync(path, 'utf8'))
  const steps = parseScript(lines)
  if (!steps.ok) return refuse(`${path}: "${steps.error}" is not a step; tools/simulate/README.md lists the steps`)
  // The work is spread over thousands of functions, so V8's inlining costs more than it gains.
  setFlagsFromString('--no-turbo-inlining')
  const search = { bundle: await bundleSimulation(root, bug, 'script'), find: values.find, print }
  const isSingle = path !== undefined || plan.count === 1
  const seed = isSingle ? undefined : await searchSeeds(search, plan)
  const flags = `${bug ? ` --plant ${bug.name}` : ''}${values.find ? ` --find ${values.find}` : ''}`
  if (seed !== undefined) print(`again: npm run simulate -- --operator --seed ${seed}${flags}`)
  const hasFailed = isSingle ? await showScript(search, lines) : seed !== undefined
  process.exitCode = hasFailed === (bug !== undefined) ? 0 : 1
}

async function run(planted: Mutation | undefined): Promise<SeedsRun & { readonly seconds: number }> {
  const simulation = await bundleSimulation(root, planted)
  const startMs = performance.now()
  const found = await runSeeds(simulation, planSeeds())
  return { ...found, seconds: (performance.now() - startMs) / 1000 }
}

/** The seeds that the flags ask for. Their time counts from this call. */
function planSeeds(): SeedsPlan {
  const [seeds = 0, minutes = 0, from = 1, workerCount = 1] = numbers
  const startMs = performance.now()
  const secondsSince = (): number => (performance.now() - startMs) / 1000
  let toldAt = 0
  const count = values.minutes === undefined ? seeds : Number.POSITIVE_INFINITY
  return {
    subject: values.rollouts ? 'rollouts' : undefined,
    first: from,
    count,
    workerCount,
    isTimeUp: () => values.minutes !== undefined && secondsSince() >= minutes * 60,
    onProgress: (done) => {
      if (secondsSince() - toldAt < 10) return
      toldAt = secondsSince()
      process.stderr.write(`${done} seeds, ${Math.round((done / toldAt) * 60)} a minute\n`)
    },
  }
}

async function findOne(): Promise<number> {
  const { seeds, entries, failed, seconds } = await run(bug)
  if (failed !== undefined) show(failed)
  else
    print(
      `${seeds} seeds, ${entries} entries, no invariant violated, in ${seconds.toFixed(0)} s: ${Math.round((seeds / seconds) * 60)} seeds a minute`,
    )
  return (failed === undefined) === (bug === undefined) ? 0 : 1
}

async function findAll(): Promise<number> {
  let missed = 0
  for (const planted of bugs) {
    const { seeds, failed } = await run(planted)
    if (failed === undefined) missed += 1
    const found = failed === undefined ? `not found in ${seeds} seeds` : `${failed.seed}: ${failed.outcome.violation}`
    print(`${planted.name.padEnd(24)} ${found}`)
  }
  return missed === 0 ? 0 : 1
}

/** How many messages before the end are shown. */
const messagesShown = 40

function show({ seed, outcome }: NonNullable<RangeResult['failed']>): void {
  const { transcript, violation, atMs } = outcome
  const isMessage = (line: string): boolean => line.includes(' → ')
  const lastMessages = new Set(transcript.filter(isMessage).slice(-messagesShown))
  for (const line of transcript) if (!isMessage(line) || lastMessages.has(line)) print(line)
  print(`\nseed ${seed}, after ${(atMs / 1000).toFixed(3)} s: ${violation}`)
  print(
    `again: npm run simulate -- ${values.rollouts ? '--rollouts ' : ''}--seed ${seed}${bug === undefined ? '' : ` --plant ${bug.name}`}`,
  )
}

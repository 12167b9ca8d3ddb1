/** `npm run simulate`: runs simulated clusters on all cores, until one violates an invariant. */
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { nearestWord } from '@cluster/prelude'
import { bundleSimulation } from './bundle.ts'
import type { RangeResult } from './live-seeds.ts'
import { type PlantedBug, plantedBugs } from './planted-bugs.ts'
import { runSeeds, type SeedsRun } from './run-seeds.ts'

const usage = `usage: npm run simulate -- [--seeds N | --minutes M] [--from S] [--plant BUG | --plant all]
       npm run simulate -- --seed S [--seeds N] [--plant BUG]
       npm run simulate -- --list

Each seed is 30 s in the life of a cluster, with everything that can go wrong. Stops at the first seed that breaks a
promise, shows what happened, and ends with 1. With --plant a classic bug is in the code: then finding it is success.
--plant all tries one bug after the other, and shows the first seed that finds each.`

const print = (line: string): void => {
  process.stdout.write(`${line}\n`)
}

const { values } = parseArgs({
  options: {
    seeds: { type: 'string' },
    minutes: { type: 'string' },
    from: { type: 'string', default: '1' },
    seed: { type: 'string' },
    plant: { type: 'string' },
    list: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
const numbers = [
  values.seeds ?? (values.seed === undefined ? '2000' : '1'),
  values.minutes ?? '1',
  values.seed ?? values.from,
].map(Number)
const bug = plantedBugs.find(({ name }) => name === values.plant)

if (values.help) print(usage)
else if (values.list) for (const { name, about } of plantedBugs) print(`${name.padEnd(24)} ${about}`)
else if (numbers.some((number) => !(number > 0))) refuse('--seeds, --minutes, --from and --seed need a number above 0')
else if (values.plant === 'all') process.exitCode = await findAll()
else if (values.plant !== undefined && bug === undefined) {
  const near = nearestWord(
    values.plant,
    plantedBugs.map(({ name }) => name),
  )
  refuse(`there is no bug ${values.plant}${near === undefined ? '' : `, but there is ${near}`}`)
} else process.exitCode = await findOne()

function refuse(why: string): void {
  process.stderr.write(`${why}\n\n${usage}\n`)
  process.exitCode = 2
}

async function run(planted: PlantedBug | undefined): Promise<SeedsRun & { readonly seconds: number }> {
  // Both src/main.ts and dist/simulate.js are three folders below the root.
  const root = fileURLToPath(new URL('../../../', import.meta.url))
  const simulation = await bundleSimulation(root, planted)
  const [seeds = 0, minutes = 0, from = 1] = numbers
  const startMs = performance.now()
  const secondsSince = (): number => (performance.now() - startMs) / 1000
  let toldAt = 0
  const count = values.minutes === undefined ? seeds : Number.POSITIVE_INFINITY
  const found = await runSeeds(simulation, {
    first: from,
    count,
    isTimeUp: () => values.minutes !== undefined && secondsSince() >= minutes * 60,
    onProgress: (livedSoFar) => {
      if (secondsSince() - toldAt < 10) return
      toldAt = secondsSince()
      process.stderr.write(`${livedSoFar} seeds, ${Math.round((livedSoFar / toldAt) * 60)} a minute\n`)
    },
  })
  return { ...found, seconds: secondsSince() }
}

async function findOne(): Promise<number> {
  const { lived, entries, broken, seconds } = await run(bug)
  if (broken !== undefined) show(broken)
  else
    print(
      `${lived} seeds, ${entries} entries, no promise broken, in ${seconds.toFixed(0)} s: ${Math.round((lived / seconds) * 60)} seeds a minute`,
    )
  return (broken === undefined) === (bug === undefined) ? 0 : 1
}

async function findAll(): Promise<number> {
  let missed = 0
  for (const planted of plantedBugs) {
    const { lived, broken } = await run(planted)
    if (broken === undefined) missed += 1
    const found = broken === undefined ? `not found in ${lived} seeds` : `${broken.seed}: ${broken.outcome.broken}`
    print(`${planted.name.padEnd(24)} ${found}`)
  }
  return missed === 0 ? 0 : 1
}

/** How many messages before the end are shown. */
const messagesShown = 40

function show({ seed, outcome }: NonNullable<RangeResult['broken']>): void {
  const { transcript, broken, atMs } = outcome
  const isMessage = (line: string): boolean => line.includes(' → ')
  const lastMessages = new Set(transcript.filter(isMessage).slice(-messagesShown))
  for (const line of transcript) if (!isMessage(line) || lastMessages.has(line)) print(line)
  print(`\nseed ${seed}, after ${(atMs / 1000).toFixed(3)} s: ${broken}`)
  print(`again: npm run simulate -- --seed ${seed}${bug === undefined ? '' : ` --plant ${bug.name}`}`)
}

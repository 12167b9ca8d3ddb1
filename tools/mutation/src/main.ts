/** `npm run plant`: shows that the tests of `npm test` catch each planted bug. */
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { copyWorkspace } from '@cluster/testing/support/workspace-copy'
import { plantedBugs } from './table.ts'
import { openTrialRunner } from './trial.ts'

const topics = [...new Set(plantedBugs.map(({ topic }) => topic))]
const usage = `usage: npm run plant -- [TOPIC | BUG]… [--workers N] [--list]

Plants each bug in a copy of the workspace, and runs its test. The test must fail with the bug and pass without it.
Topics: ${topics.join(', ')}. --list prints the bugs and their promises.`

const print = (line: string): void => void process.stdout.write(`${line}\n`)

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    strict: false,
    options: { workers: { type: 'string' }, list: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } },
  })
  const { workers = availableParallelism(), list, help, ...unknownFlags } = values
  const [unknownFlag] = Object.keys(unknownFlags)
  const unknown = positionals.find((word) => !plantedBugs.some(({ name, topic }) => word === name || word === topic))
  if (unknownFlag !== undefined) return refuse(`there is no flag --${unknownFlag}`)
  if (unknown !== undefined) return refuse(`there is no bug or topic ${unknown}`)
  if (!/^[1-9]\d*$/.test(String(workers))) return refuse('--workers needs a number above 0')

  const bugs = plantedBugs.filter(
    ({ name, topic }) => positionals.length === 0 || positionals.includes(name) || positionals.includes(topic),
  )
  if (help) print(usage)
  else if (list) for (const { name, about, promise } of bugs) print(`${name}: ${about}\n  ${promise.join(': ')}`)
  else return await tryAll(bugs, Math.min(Number(workers), bugs.length))
  return 0
}

function refuse(why: string): number {
  process.stderr.write(`${why}\n\n${usage}\n`)
  return 2
}

async function tryAll(bugs: typeof plantedBugs, workerCount: number): Promise<number> {
  const queue = [...bugs]
  let caught = 0
  const work = async (): Promise<void> => {
    using copy = copyWorkspace()
    // At a signal, vitest ends the process at once.
    process.once('exit', copy[Symbol.dispose])
    await using runner = await openTrialRunner(copy)
    for (let bug = queue.shift(); bug !== undefined; bug = queue.shift()) {
      const verdict = await runner.tryBug(bug)
      if (verdict.kind === 'caught') caught += 1
      const detail = verdict.kind === 'caught' ? verdict.by : verdict.kind === 'invalid' ? verdict.reason : bug.about
      print(`${verdict.kind.padEnd(9)} ${bug.name.padEnd(32)} ${detail}`)
    }
  }
  await Promise.all(Array.from({ length: workerCount }, work))
  print(`${caught} of ${bugs.length} planted bugs were caught`)
  return caught === bugs.length ? 0 : 1
}

process.exitCode = await main()

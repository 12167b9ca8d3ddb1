/** `npm run plant`: shows that the tests of `npm test` catch each planted bug. */
import { existsSync, readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { copyWorkspace, projectRoot } from '@cluster/testing/support/workspace-copy'
import { misfitsOf } from './misfits.ts'
import { plantedBugs } from './table.ts'
import { openTrialRunner } from './trial.ts'

const topics = [...new Set(plantedBugs.map(({ topic }) => topic))]
const usage = `usage: npm run plant -- [TOPIC | BUG]… [--workers N] [--list | --check]

Plants each bug in a copy of the workspace, and runs its test. The test must fail with the bug and pass without it.
Topics: ${topics.join(', ')}. --list prints the bugs and their promises.
--check runs no test: it checks that each bug still fits its source, quotes its promise, and names a test file.`

const print = (line: string): void => void process.stdout.write(`${line}\n`)

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    strict: false,
    options: {
      workers: { type: 'string' },
      list: { type: 'boolean' },
      check: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
  })
  const { workers = availableParallelism(), list, check, help, ...unknownFlags } = values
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
  else if (check) return checkAll(bugs)
  else return await tryAll(bugs, Math.min(Number(workers), bugs.length))
  return 0
}

function refuse(why: string): number {
  process.stderr.write(`${why}\n\n${usage}\n`)
  return 2
}

function checkAll(bugs: typeof plantedBugs): number {
  const read = (path: string): string | undefined =>
    existsSync(join(projectRoot, path)) ? readFileSync(join(projectRoot, path), 'utf8') : undefined
  let fitting = 0
  for (const bug of bugs) {
    const misfits = misfitsOf(bug, read)
    if (misfits.length === 0) fitting += 1
    for (const misfit of misfits) print(`${bug.name}: ${misfit}`)
  }
  print(`${fitting} of ${bugs.length} planted bugs fit`)
  return fitting === bugs.length ? 0 : 1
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

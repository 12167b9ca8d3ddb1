/**
 * Runs nx targets for `npm test`, and reads their results.
 *
 * @typedef {object} TaskResult
 * @property {string} id `PROJECT:TARGET`
 * @property {'green' | 'failed'} state
 * @property {number} passed
 * @property {number} failed
 * @property {number} [seconds] absent if the result comes from nx's cache
 * @property {string} output
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, rmSync, unwatchFile, watchFile } from 'node:fs'
import { createInterface } from 'node:readline'
import { stripVTControlCharacters } from 'node:util'
import { print, repository } from './prepare.mjs'

/** The last line of a suite: with its name from tools/config/suite-reporter.ts, without from `npm run vectors`. */
const countsLine = /^(\S+: )?(\d+) passed, (\d+) failed(?: \(\d+ s\))?$/m
const cache = `${repository}/.nx/cache`

/**
 * Runs nx until it ends or the signal fires. It prints each suite's line as the suite ends, and then the failures.
 *
 * @returns {Promise<TaskResult[]>}
 */
export async function runNx(args, signal) {
  if (signal.aborted) return []
  rmSync(`${cache}/run.json`, { force: true })
  const env = { ...process.env, NX_DAEMON: 'false', NX_TUI: 'false', NO_COLOR: '1', FORCE_COLOR: '0' }
  // Read by tools/config/vitest.config.ts.
  env.CLUSTER_TEST_MODULE_CACHE = `${repository}/.nx/modules`
  rmSync(env.CLUSTER_TEST_MODULE_CACHE, { recursive: true, force: true })
  // Read by tools/config/suite-reporter.ts.
  env.CLUSTER_TEST_PROGRESS = `${repository}/.nx/progress`
  const stopFollowing = follow(env.CLUSTER_TEST_PROGRESS)
  const nx = spawn(process.execPath, ['node_modules/.bin/nx', ...args, '--output-style=static'], {
    cwd: repository,
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let interruptedMs = Number.POSITIVE_INFINITY
  signal.addEventListener('abort', () => {
    interruptedMs = Date.now()
    nx.kill('SIGINT')
  })
  const tail = []
  for (const input of [nx.stdout, nx.stderr]) {
    createInterface({ input }).on('line', (raw) => {
      const line = stripVTControlCharacters(raw)
      if (isSelfReported(line)) print(line)
      if (tail.push(line) > 40) tail.shift()
    })
  }
  const [code] = await once(nx, 'close')
  stopFollowing()
  const tasks = existsSync(`${cache}/run.json`) ? JSON.parse(readFileSync(`${cache}/run.json`, 'utf8')).tasks : []
  const results = tasks
    .filter(({ endTime }) => Date.parse(endTime) < interruptedMs)
    .map((task) => resultOf(task, readOutput(task)))
  if (code !== 0 && !signal.aborted && results.every(({ state }) => state !== 'failed')) {
    results.push({ id: 'nx', state: 'failed', passed: 0, failed: 1, output: tail.join('\n') })
  }
  printDetails(results)
  return results
}

/** Prints what is appended to the file. nx holds a task's own output back until its end, and keeps none that it streams. */
function follow(file) {
  rmSync(file, { force: true })
  let printed = 0
  const printNew = () => {
    const text = existsSync(file) ? readFileSync(file, 'utf8') : ''
    process.stdout.write(text.slice(printed))
    printed = text.length
  }
  watchFile(file, { interval: 500 }, printNew)
  return () => {
    unwatchFile(file)
    printNew()
  }
}

const isSelfReported = (output) => countsLine.exec(output)?.[1] !== undefined

/** Whether the task is a build or a set-up, which counts only if it fails. */
const isPreparation = (id) => /:(build|setup-.*)$/.test(id)

function readOutput({ hash }) {
  const log = `${cache}/terminalOutputs/${hash}`
  return existsSync(log) ? stripVTControlCharacters(readFileSync(log, 'utf8')).replaceAll('\r', '') : ''
}

/** A task without counts, such as a lint, counts as one test. A task that exits non-zero always has a failure. */
export function resultOf({ taskId: id, status, cacheStatus, startTime, endTime }, output) {
  const [, , passed = status === 0 && !isPreparation(id) ? 1 : 0, reported = 0] = countsLine.exec(output) ?? []
  const failed = Math.max(Number(reported), status === 0 ? 0 : 1)
  const isCached = cacheStatus !== 'cache-miss'
  const seconds = isCached ? undefined : Math.ceil((Date.parse(endTime) - Date.parse(startTime)) / 1000)
  return { id, state: failed === 0 ? 'green' : 'failed', passed: Number(passed), failed, seconds, output }
}

function printDetails(results) {
  for (const { id, passed, output } of results.filter(({ state }) => state === 'green')) {
    if (!isSelfReported(output) && !isPreparation(id)) print(`${id}: ${passed} passed, 0 failed`)
    const notes = output.match(/^(not run:|soak: seed) .*/gm) ?? []
    for (const line of notes.slice(0, 5)) print(line)
    if (notes.length > 5) print(`not run: ${notes.length - 5} more tests of ${id}`)
  }
  for (const { id, output } of results.filter(({ state }) => state === 'failed')) {
    // The output is indented, so that its own counts are not taken for the closing line.
    print(`\nfailed: ${id}\n${output.trim().slice(-20_000).replaceAll(/^/gm, '  ')}`)
  }
}

/** The lines of a Markdown table with a row for each of the `expected` tasks, and for any other that has failed. */
export function renderTable(expected, results) {
  const ids = new Set([...expected, ...results.filter(({ state }) => state === 'failed').map(({ id }) => id)])
  const rows = [...ids].map((id) => {
    const { state = 'not run', passed = '', failed = '', seconds } = results.find((result) => result.id === id) ?? {}
    return [id, state, passed, failed, seconds ?? (state === 'green' ? 'cached' : '')].map(String)
  })
  const header = ['Suite', 'Result', 'Passed', 'Failed', 'Seconds']
  const widths = header.map((title, column) => Math.max(title.length, ...rows.map((row) => row[column].length)))
  return [header, widths.map((width) => '-'.repeat(width)), ...rows].map(
    (row) => `| ${row.map((cell, column) => cell.padEnd(widths[column])).join(' | ')} |`,
  )
}

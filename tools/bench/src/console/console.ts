/** Claim: the console stays fast and small on a large cluster. It runs in headless Chromium, as a user gets it. */
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { systemClock } from '@cluster/prelude/system'
import type { Browser } from 'playwright-core'
import type { BenchContext } from '../bench.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'
import { type ClusterSize, type ConsoleCluster, hostName, waitingUnits, withConsoleCluster } from './cluster.ts'
import { openTab, readMemory, type Tab, traceTasks } from './tab.ts'

export const consoleBenchCases = ['open', 'answers', 'scroll', 'memory'] as const

type ConsoleOptions = ClusterSize & {
  readonly parts: readonly (typeof consoleBenchCases)[number][]
  readonly rounds: number
  readonly seconds: number
  /** In the part `memory`. */
  readonly changes: number
}

type Row = readonly [what: string, measured: string, budget: string]
type Run = ConsoleOptions & BenchContext & { readonly browser: Browser; readonly cluster: ConsoleCluster }

const smallSize: ClusterSize = { machines: 30, units: 300 }
const changesPerSecond = 500
/** After a screen has opened, its further views are computed within this time. */
const settleMs = 3000

const count = (value: number): string => Math.round(value).toLocaleString('en')
const ms = (value: number): string => `${count(value)} ms`
const kilobytes = (bytes: number): string => `${count(bytes / 1000)} KB`
const megabytes = (bytes: number): string => `${count(bytes / 1e6)} MB`
const spread = (times: readonly number[]): string => `${ms(median(times))} (slowest ${ms(Math.max(...times))})`

/** Measures the chosen parts, and returns the report as Markdown. */
export async function benchConsole(options: ConsoleOptions, context: BenchContext): Promise<string> {
  const { chromium } = await import('playwright-core')
  // Root may not use the sandbox; the page holds our own code and reaches only this computer.
  const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox'] })
  const rows: Row[] = []
  const measure = (size: ClusterSize, parts: readonly ((run: Run) => Promise<readonly Row[]>)[]) => {
    context.say(`starting a cluster of ${size.machines} machines`)
    return withConsoleCluster(size, context, async (cluster) => {
      const run = { ...options, ...context, ...size, browser, cluster }
      // fleetd has read its store, and Chromium its own files, before anything is timed.
      await withTab(run, async () => [])
      for (const part of parts) {
        const found = await part(run)
        for (const [what, measured] of found) context.say(`${what}: ${measured}`)
        rows.push(...found)
      }
    })
  }
  try {
    if (options.parts.includes('open'))
      await measure(smallSize, [async (run) => (await open(run, '500 ms')).slice(0, 1)])
    const parts = { open: (run: Run) => open(run, '2,000 ms'), answers, scroll, memory }
    await measure(
      { machines: options.machines, units: options.units },
      options.parts.map((part) => parts[part]),
    )
  } finally {
    await browser.close()
  }
  const heading = `**${count(options.machines)} machines and ${count(options.units)} units, Chromium ${browser.version()}; times are medians**`
  return `${heading}\n\n${table(['', 'measured', 'budget'], rows)}`
}

async function withTab<Result>({ browser, cluster }: Run, use: (tab: Tab) => Promise<Result>): Promise<Result> {
  const tab = await openTab(browser, await cluster.link())
  try {
    await systemClock.sleep(settleMs)
    return await use(tab)
  } finally {
    await tab.page.context().close()
  }
}

async function open(run: Run, budget: string): Promise<readonly Row[]> {
  const { root, rounds, cluster, machines } = run
  const sizeOf = (paths: readonly string[]): number =>
    paths
      .map((path) => join(root, 'apps/fleetd/dist/console', path))
      .reduce((sum, file) => sum + statSync(existsSync(`${file}.gz`) ? `${file}.gz` : file).size, 0)
  const isFont = (path: string): boolean => path.endsWith('.woff2')
  const times: number[] = []
  let sizes: readonly Row[] = []
  while (times.length < rounds) {
    const sentBefore = cluster.sentBytes()
    sizes = await withTab(run, async (tab) => {
      times.push(tab.overviewMs)
      const files = await tab.loadedFiles()
      const [page, worker] = [sizeOf(files.page.filter((path) => !isFont(path))), sizeOf(files.worker)]
      const fonts = sizeOf(files.page.filter(isFont))
      return [
        ['first screen, gzipped', `${kilobytes(page + worker)}, and ${kilobytes(fonts)} of fonts`, '350 KB'],
        ['of that, the page; the worker', `${kilobytes(page)}; ${kilobytes(worker)}`, '200 KB; 124 KB'],
        ['first picture on the wire', kilobytes(cluster.sentBytes() - sentBefore - page - worker - fonts), '1,000 KB'],
        ['elements of the overview', count(await tab.countElements()), '3,000'],
      ]
    })
  }
  return [[`link to full overview, ${count(machines)} machines`, spread(times), budget], ...sizes]
}

/** The first answer of a screen also loads the screen's code, so it is reported by itself. */
const answers = (run: Run): Promise<readonly Row[]> =>
  withTab(run, async (tab) => {
    const time = async (what: string, view: string, input: (round: number) => Parameters<Tab['answerMs']>[1]) => {
      const times: number[] = []
      for (let round = 0; round <= run.rounds; round++) {
        times.push(await tab.answerMs(view, input(round)))
        await systemClock.sleep(round === 0 ? settleMs : 500)
      }
      const [first = 0, ...others] = times
      return [what, `${spread(others)}; the first ${ms(first)}`, '100 ms'] as const
    }
    const why = await time('why a unit waits', 'unitWhy', (round) => ({ address: `/units/${waitingUnits[round % 2]}` }))
    const loss = await time('what if one machine is lost', 'whatIf', (round) => ({
      address: `/what-if?q=lose+${hostName(round % (run.machines - 1))}`,
    }))
    await tab.answerMs('units', { address: '/units?q=app' })
    await tab.page.keyboard.press('/')
    await tab.page.keyboard.press('End')
    const key = await time('a key in the filter of units', 'units', (round) => ({ key: round % 2 ? 'Backspace' : '1' }))
    return [why, loss, key]
  })

/** The filter unfolds every template. */
async function showAllUnits(tab: Tab): Promise<void> {
  await tab.answerMs('units', { address: '/units?q=app' })
  await tab.page.locator('.table').hover()
}

const scroll = (run: Run): Promise<readonly Row[]> =>
  withTab(run, async (tab) => {
    await showAllUnits(tab)
    let rate: number | undefined
    const tasks = await traceTasks(run.browser, tab.page, async () => {
      const churning = run.cluster.churn(changesPerSecond * run.seconds, changesPerSecond).then((reached) => {
        rate = reached
      })
      for (const untilMs = performance.now() + run.seconds * 1000; performance.now() < untilMs; ) {
        await tab.page.mouse.wheel(0, 120)
        await systemClock.sleep(16)
      }
      await churning
    })
    const longest = (key: 'cpuMs' | 'elapsedMs'): string =>
      `${ms(Math.max(...tasks.map((task) => task[key])))} (${tasks.filter((task) => task[key] > 50).length} of ${count(tasks.length)} over 50 ms)`
    return [
      [
        `longest task of the main thread, scrolling at ${count(rate ?? 0)} changes a second`,
        longest('elapsedMs'),
        '50 ms',
      ],
      // The store, fleetd and the source of the changes take most of two cores, which a user's laptop does not share.
      ['the same in CPU time, without waiting for a core', longest('cpuMs'), '50 ms'],
      ['elements of the list of units', count(await tab.countElements()), '3,000'],
    ]
  })

/** The changes come as fast as the store takes them. The tab shows the overview and the list of units in turns. */
const memory = (run: Run): Promise<readonly Row[]> =>
  withTab(run, async (tab) => {
    const samples = [await readMemory(run.browser)]
    for (let quarter = 1; quarter <= 4; quarter++) {
      await (quarter % 2 === 1 ? showAllUnits(tab) : tab.answerMs('overview', { address: '/' }))
      const rate = await run.cluster.churn(run.changes / 4, Number.POSITIVE_INFINITY)
      await systemClock.sleep(settleMs)
      await tab.page.waitForSelector('[data-connection=live]')
      samples.push(await readMemory(run.browser))
      run.say(`memory: ${quarter} of 4, at ${count(rate)} changes a second`)
    }
    const series = (key: keyof (typeof samples)[number]) => samples.map((each) => megabytes(each[key])).join(', ')
    return [
      [`heap of the page, before and after each quarter of ${count(run.changes)} changes`, series('page'), 'level'],
      ['heap of the worker', series('worker'), 'level'],
      ['resident size of their process', series('process'), '300 MB'],
    ]
  })

/** The built app in Chromium, below `/console/` and with fleetd's headers. A browser error fails the test. */
import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { withConsole } from '@cluster/fleet-api'
import { type Handler, serve } from '@cluster/http'
import type { AxeResults, RunOptions } from 'axe-core'
import { type Browser, type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest'
import { type Control, encodeScript, type Script } from '../src/playground/model/controls.ts'
import type { ControlResult } from '../src/playground/model/playground.ts'

const { resolve } = createRequire(import.meta.url)

/** Debian's Chromium. Tests that need it skip themselves without it. */
export const chromiumPath = (process.env['PATH'] ?? '')
  .split(delimiter)
  .map((folder) => join(folder, 'chromium'))
  .find((path) => existsSync(path))

type Files = ReadonlyMap<string, Buffer>

const builds = new Map<string, Promise<Files>>()

/** The files of a fresh build, by path. All tests of a worker share one build for each mode. */
export function buildApp(mode: 'production' | 'playground'): Promise<Files> {
  const building = builds.get(mode) ?? build(mode)
  builds.set(mode, building)
  return building
}

async function build(mode: string): Promise<Files> {
  const folder = mkdtempSync(join(tmpdir(), 'cluster-console-'))
  try {
    const vite = join(dirname(resolve('vite/package.json')), 'bin/vite.js')
    // With vitest's NODE_ENV, Vite would bundle React's development build.
    const options = { cwd: join(import.meta.dirname, '..'), env: { ...process.env, NODE_ENV: 'production' } }
    // Vite allows one build of a project at a time. Suites run side by side, and each build has its own folder.
    const args = [vite, 'build', '--bypass-lock', '--mode', mode, '--outDir', folder]
    await promisify(execFile)(process.execPath, args, options)
    const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    const files = paths.filter((path) => statSync(join(folder, path)).isFile())
    return new Map(files.map((path) => [path, readFileSync(join(folder, path))]))
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Serves files until the test ends. `requested` has the paths of those that were asked for. */
export async function serveFiles(files: Files, api: Handler = async () => ({ status: 404 })) {
  const served = new Map([...files].map(([path, bytes]) => [path, { bytes, isGzipped: false }]))
  const site = withConsole(api, { kind: 'files', load: async () => served })
  const requested = new Set<string>()
  const handler: Handler = (request) => {
    if (request.path.startsWith('/console/')) requested.add(request.path.slice('/console/'.length) || 'index.html')
    return site(request)
  }
  const listener = await serve(handler, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  onTestFinished(async () => void (await listener[Symbol.asyncDispose]()))
  return { url: `${listener.url}/console/`, requested }
}

/** Starts one Chromium for the tests of a file. Its pages are closed when their test ends. */
export function setUpChromium() {
  let browser: Browser | undefined
  beforeAll(async () => {
    // Root may not use the sandbox; the page holds our own code and reaches no network.
    if (chromiumPath) browser = await chromium.launch({ executablePath: chromiumPath, args: ['--no-sandbox'] })
  })
  afterAll(() => browser?.close())

  async function openPage(url: string, options: BrowserContextOptions = {}): Promise<Page> {
    if (browser === undefined) throw new Error('Chromium is missing: apt-get install -y chromium')
    const page = await browser.newPage({ viewport: { width: 1440, height: 860 }, reducedMotion: 'reduce', ...options })
    const problems: string[] = []
    page.setDefaultTimeout(90_000)
    page.on('pageerror', (error) => problems.push(error.stack ?? error.message))
    // Chromium reports each violation of the CSP and of Trusted Types here.
    page.on('console', (message) => message.type() === 'error' && problems.push(message.text()))
    page.on('request', (request) => {
      if (!/^(data|blob):/.test(request.url()) && new URL(request.url()).origin !== new URL(url).origin)
        problems.push(`a request to another host: ${request.url()}`)
    })
    onTestFinished(async ({ task }) => {
      const hasFailed = task.result?.state === 'fail' && !page.isClosed()
      const screen = hasFailed ? await page.locator('body').ariaSnapshot() : undefined
      await page.close()
      expect(problems).toEqual([])
      if (screen !== undefined) throw new Error(`the page at the end of the test:\n${screen}`)
    })
    await page.goto(url)
    await page.locator('[data-connection]:not([data-connection="loading"])').waitFor()
    return page
  }

  return {
    openPage,
    async openPlayground(script: Script, options?: BrowserContextOptions): Promise<Page> {
      const { url } = await serveFiles(await buildApp('playground'))
      return await openPage(`${url}#${await encodeScript(script)}`, options)
    },
  }
}

/** Carries out a control of the playground without its toolbar. */
export async function control(page: Page, asked: Control): Promise<void> {
  // An object literal would lose the key `__proto__`.
  const parsed = `JSON.parse(${JSON.stringify(JSON.stringify(asked))})`
  const { isDone, lines } = await page.evaluate<ControlResult>(`playground.control(${parsed})`)
  expect(isDone, lines.join('\n')).toBe(true)
}

/** Opens the screen at a route, and waits until it has its data. */
export async function visit(page: Page, route: string): Promise<void> {
  const screenOf = (path: string): string => path.replace(/\?.*/, '').replace(/^(\/[^/]+\/).+/, '$1') || '/'
  // Only another screen replaces the element by which the end of the navigation is seen.
  if (screenOf(new URL(page.url()).hash.slice(1)) === screenOf(route))
    await visit(page, screenOf(route) === '/store' ? '/access' : '/store')
  await page.evaluate((hash) => {
    document.querySelector('.page')?.setAttribute('data-left', '')
    location.hash = hash
  }, route)
  await page.locator('.page:not([data-left]):not(:has(.skeleton, .log[aria-busy="true"])) h1').waitFor()
}

/** Waits until the screen's first sentence matches. */
export const headline = (page: Page, name: string | RegExp): Promise<void> =>
  page.getByRole('heading', { level: 1, name }).waitFor()

/** Presses Tab until the control has the focus. Fails if the keyboard cannot reach it. */
export async function tabTo(target: Locator): Promise<void> {
  const page = target.page()
  for (let presses = 0; !(await target.evaluate((element) => element === document.activeElement)); presses++) {
    expect(presses, `Tab reaches ${target}`).toBeLessThan(200)
    await page.keyboard.press('Tab')
  }
}

/** Reaches a button by Tab, once it is enabled, and presses Enter. */
export async function press(scope: Page | Locator, name: string | RegExp): Promise<void> {
  const button = scope.getByRole('button', { name, exact: true, disabled: false })
  await tabTo(button)
  await button.page().keyboard.press('Enter')
}

/** What axe finds on the page in both themes, a line for each element. */
export async function axeFindings(page: Page): Promise<readonly string[]> {
  if (!(await page.evaluate('"axe" in globalThis')))
    await page.evaluate(readFileSync(resolve('axe-core/axe.min.js'), 'utf8'))
  const findings: string[] = []
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme })
    // A theme changes only colours. axe would fetch the style sheets for `preload`, for no rule that applies here.
    const only = colorScheme === 'dark' ? { runOnly: ['color-contrast', 'link-in-text-block'] } : {}
    const options: RunOptions = { preload: false, resultTypes: ['violations'], ...only }
    const violations = await page.evaluate<AxeResults['violations']>(
      `axe.run(${JSON.stringify(options)}).then((results) => results.violations)`,
    )
    const where = `${new URL(page.url()).hash} (${colorScheme})`
    for (const { id, nodes } of violations)
      findings.push(...nodes.map(({ html }) => `${where}: ${id}: ${html.slice(0, 200)}`))
  }
  return findings
}

/** The screens that every cluster has. */
export const listRoutes = [
  '/',
  '/applications',
  '/units',
  '/machines',
  '/logs',
  '/usage',
  '/names',
  '/secrets',
  '/reboots',
  '/rebalance',
  '/what-if',
  '/events',
  '/editor',
  '/store',
  '/access',
]

/** Every screen, on the scenes of the shop. */
export const shopRoutes = [
  ...listRoutes,
  '/units/search@4.service',
  '/applications/shop',
  '/units/mailer.service?tab=log',
  '/logs?name=shop/&grep=get&since=2020-01-01T00:00:00Z',
  '/machines/fra-b1',
  '/machines/fra-b1?tab=usage',
  '/what-if?q=lose fra-b1',
]

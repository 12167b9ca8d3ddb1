/** For tests of the console as it is shipped: a cluster of real processes, `fleetctl console`, and Debian's Chromium. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type Browser, chromium, type Locator, type Page } from 'playwright-core'
import { expect, onTestFinished, vi } from 'vitest'
import { runOrThrow } from '../src/command.ts'
import {
  bringUpLocal,
  fleetctlEnvironment,
  killMachine,
  type LocalMachine,
  listedMachines,
  machineIdOf,
  machinesRunning,
  makeLocalFolder,
  restartMachine,
  takeDownLocal,
} from '../src/local-cluster.ts'
import { programs } from '../src/repository.ts'

type Environment = Readonly<Record<string, string>>

export type LiveCluster = Awaited<ReturnType<typeof openLiveCluster>>

/** Three machines, and a copy of the examples as the working directory. */
export async function openLiveCluster() {
  const folder = makeLocalFolder()
  const close = () => takeDownLocal(folder)
  const silent = { step: () => undefined, done: () => undefined }
  const cluster = await bringUpLocal(folder, programs, silent, new AbortController().signal).catch(async (error) => {
    await close()
    throw error
  })
  const cwd = join(folder, 'examples')
  cpSync(programs.examples, cwd, { recursive: true })
  const [node1, node2, node3] = cluster.machines as [LocalMachine, LocalMachine, LocalMachine]
  const { DISPLAY: _, WAYLAND_DISPLAY: __, ...onNode1 } = fleetctlEnvironment(cluster, node1)
  /** The environment of a computer outside the cluster. */
  const laptop = { PATH: process.env['PATH'] ?? '', HOME: folder, XDG_CONFIG_HOME: join(folder, 'laptop') }
  /** Runs fleetctl, by default on node1, and returns its stdout. Throws if it fails. */
  const fleetctl = (line: string, env: Environment = onNode1, input?: string) =>
    runOrThrow(process.execPath, [programs.fleetctl, ...line.split(' ')], { cwd, env, input })
  const start = (line = 'console', env: Environment = onNode1) => startConsole(line.split(' '), env)
  /** Logs the laptop in. */
  const logIn = async (user: string, role: string) =>
    await fleetctl('login', laptop, (await fleetctl(`auth login-line ${user} --role ${role}`)).split("'")[1])
  /** Waits until the unit is active on a machine other than `except`, and returns that. */
  async function machineOf(unit: string, except?: LocalMachine): Promise<LocalMachine> {
    const look = async () => {
      const ids = await machinesRunning(node1, unit)
      return cluster.machines.find((one) => one !== except && ids.includes(machineIdOf(one))) ?? expect.unreachable()
    }
    return await vi.waitFor(look, { timeout: 120_000 })
  }
  /** Kills a machine if it is up, starts it with these settings of fleetd, and waits until it lists all machines. */
  async function reboot(machine: LocalMachine, variables?: Environment): Promise<void> {
    await killMachine(machine).catch(() => undefined)
    restartMachine(cluster, machine, programs, variables)
    await expect.poll(() => listedMachines(machine).catch(() => [])).toHaveLength(3)
  }
  return {
    machineOf,
    reboot,
    cluster,
    cwd,
    node1,
    node2,
    node3,
    onNode1,
    laptop,
    fleetctl,
    startConsole: start,
    logIn,
    close,
  }
}

/** Starts `fleetctl console`, which ends with the test, and waits for its first link. */
export async function startConsole(words: readonly string[], env: Environment) {
  const child = spawn(process.execPath, [programs.fleetctl, ...words], { env })
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const)
    child[name].setEncoding('utf8').on('data', (text) => {
      output[name] += text
    })
  const closed = once(child, 'close')
  /** Presses Ctrl-C, and returns the exit code. */
  const interrupt = async (): Promise<unknown> => {
    child.kill('SIGINT')
    return (await closed)[0]
  }
  onTestFinished(async () => void (await interrupt()))
  const nextLink = async (): Promise<string> => {
    const link = await Promise.race([once(child.stdout, 'data'), closed.then(() => undefined)])
    if (link === undefined) throw new Error(`fleetctl console has ended: ${output.stderr}`)
    return String(link[0]).trim()
  }
  const pressEnter = (): Promise<string> => {
    child.stdin.write('\n')
    return nextLink()
  }
  /** Stops the process, whose connections then stay open and silent. Disposing of the result continues it. */
  const freeze = (): Disposable => {
    child.kill('SIGSTOP')
    return { [Symbol.dispose]: () => void child.kill('SIGCONT') }
  }
  return { link: await nextLink(), pressEnter, interrupt, freeze, output, stdin: child.stdin }
}

const executablePath = (process.env['PATH'] ?? '')
  .split(delimiter)
  .map((folder) => join(folder, 'chromium'))
  .find((path) => existsSync(path))

export const hasChromium = executablePath !== undefined

/** Root may not use the sandbox; the page holds our own code. */
export const launchChromium = (): Promise<Browser> =>
  chromium.launch({ ...(executablePath && { executablePath }), args: ['--no-sandbox'] })

/** What Chromium logs by itself for a request that fails. */
export const failedRequest = /^Failed to load resource: /

/**
 * Opens a link in a browser profile of its own. The test fails on any error in the page or its worker, and on any
 * violation of the Content Security Policy, which Chromium logs as an error.
 *
 * @param expected matches the errors that the test causes on purpose
 */
export async function openTab(browser: Browser, link: string, expected?: RegExp): Promise<Page> {
  const context = await browser.newContext({ viewport: { width: 1280, height: 900 }, reducedMotion: 'reduce' })
  context.setDefaultTimeout(60_000)
  const problems: string[] = []
  context.on('weberror', (error) => problems.push(String(error.error().stack)))
  context.on('console', (message) => {
    if (message.type() === 'error' && expected?.test(message.text()) !== true)
      problems.push(`${message.text()} at ${message.location().url}`)
  })
  const page = await context.newPage()
  onTestFinished(async ({ task }) => {
    const screen = task.result?.state === 'fail' ? await page.locator('body').ariaSnapshot() : undefined
    await context.close()
    expect(problems).toEqual([])
    if (screen !== undefined) throw new Error(`the page at the end of the test:\n${screen}`)
  })
  await page.goto(link)
  return page
}

/** Presses Tab until the control has the focus, and then Enter. Fails if the keyboard cannot reach it. */
export async function activate(control: Locator): Promise<void> {
  await control.waitFor()
  const { keyboard } = control.page()
  for (let presses = 0; (await control.and(control.page().locator(':focus')).count()) === 0; presses++) {
    expect(presses, `Tab reaches ${control}`).toBeLessThan(200)
    await keyboard.press('Tab')
  }
  await keyboard.press('Enter')
}

/** Waits until the screen's first sentence matches. */
export const headline = (page: Page, name: RegExp): Promise<void> =>
  page.getByRole('heading', { level: 1, name }).waitFor()

/** Waits until the navigation says this about the connection. */
export const connectionIs = (page: Page, word: string): Promise<void> =>
  page.getByRole('navigation', { name: 'Screens' }).getByText(word).waitFor()

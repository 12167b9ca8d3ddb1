/** A tab of the console in Chromium, and the instruments that read it. */
import { systemClock } from '@cluster/prelude/system'
import type { Browser, Page } from 'playwright-core'
import { readProcessUsage } from '../process-usage.ts'

/**
 * Runs in the page before the app. `overviewAt` is the time of the first frame with a live headline and the map.
 * `answer(view)` is the time from the next key or change of address to the frame after that view's first reply.
 */
const probe = `
  const afterFrame = () => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve))).then(() => performance.now())
  globalThis.overviewAt = new Promise((resolve) => {
    const observer = new MutationObserver(() => {
      if (!document.querySelector('[data-connection=live] h1') || !document.querySelector('.map-squares, .map-card')) return
      observer.disconnect()
      resolve(afterFrame())
    })
    observer.observe(document, { childList: true, subtree: true, attributes: true })
  })
  let asked
  addEventListener('keydown', ({ timeStamp }) => asked && (asked.sinceMs = timeStamp), true)
  const { postMessage } = Worker.prototype
  Worker.prototype.postMessage = function (message) {
    if (asked !== undefined && message.name === asked.view) {
      const question = asked
      const onReply = async ({ data }) => {
        if (data.id !== message.id) return
        this.removeEventListener('message', onReply)
        if ('error' in data.reply) question.reject(new Error(data.reply.error.join('; ')))
        // React renders in a task of its own.
        await new Promise((resolve) => setTimeout(resolve))
        question.resolve((await afterFrame()) - question.sinceMs)
      }
      this.addEventListener('message', onReply)
    }
    postMessage.call(this, message)
  }
  globalThis.ask = (view, address) => {
    globalThis.answer = new Promise((resolve, reject) => (asked = { view, sinceMs: performance.now(), resolve, reject }))
    if (address !== undefined) location.hash = address
  }
`

const timeoutMs = 60_000
const windowStartMs = 2500

export type Tab = Awaited<ReturnType<typeof openTab>>

/** Opens a link with an empty cache, and waits for the overview. Every reading fails if the page has had an error. */
export async function openTab(browser: Browser, link: string) {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 } })
  const errors: string[] = []
  page.setDefaultTimeout(timeoutMs)
  page.on('pageerror', ({ message }) => errors.push(message))
  page.on('console', (message) => message.type() === 'error' && errors.push(message.text()))
  const read = async (expression: string): Promise<number> => {
    const late = `new Promise((resolve) => setTimeout(resolve, ${timeoutMs}, NaN))`
    const value = Number(await page.evaluate(`Promise.race([${expression}, ${late}])`))
    if (errors.length > 0) throw new Error(`the page has failed: ${errors.join('; ')}`)
    if (Number.isNaN(value)) throw new Error(`the page gives no answer, and shows: ${await page.innerText('body')}`)
    return value
  }
  await page.addInitScript(probe)
  // A new window loads Chromium's own interface, which takes a second of CPU. A user's browser is open already.
  await systemClock.sleep(windowStartMs)
  await page.goto(link, { waitUntil: 'commit' })
  return {
    page,
    overviewMs: await read('overviewAt'),
    /** Goes to an address, or presses a key, and returns the time until the view's answer is drawn. */
    async answerMs(view: string, input: { readonly address: string } | { readonly key: string }): Promise<number> {
      await page.evaluate(
        `ask(${JSON.stringify(view)}, ${'address' in input ? JSON.stringify(input.address) : undefined})`,
      )
      if ('key' in input) await page.keyboard.press(input.key)
      return await read('answer')
    },
    countElements: () => read(`document.querySelectorAll('*').length`),
    /** The paths that the page and its worker have loaded, below `/console/`. */
    async loadedFiles(): Promise<Record<'page' | 'worker', readonly string[]>> {
      const list = `[location.href, ...performance.getEntriesByType('resource').map(({ name }) => name)]`
      const paths = (urls: readonly string[] = []) =>
        urls.flatMap((url) => /^\/console\/(assets\/.*)/.exec(new URL(url).pathname)?.[1] ?? [])
      const worker = new Set(paths(await page.workers()[0]?.evaluate<string[]>(list)))
      const own = new Set(paths(await page.evaluate<string[]>(list)))
      return { page: ['index.html', ...[...own].filter((path) => !worker.has(path))], worker: [...worker] }
    },
  }
}

type TraceEvent = { name: string; pid: number; tid: number; dur?: number; tdur?: number; args?: { name?: string } }

type Task = { readonly elapsedMs: number; readonly cpuMs: number }

/** The tasks of the page's main thread during `act`. */
export async function traceTasks(browser: Browser, page: Page, act: () => Promise<void>): Promise<readonly Task[]> {
  await browser.startTracing(page, { categories: ['disabled-by-default-devtools.timeline'] })
  await act()
  const { traceEvents }: { traceEvents: readonly TraceEvent[] } = JSON.parse(String(await browser.stopTracing()))
  const threadOf = ({ pid, tid }: TraceEvent): string => `${pid} ${tid}`
  const main = new Set(traceEvents.filter(({ args }) => args?.name === 'CrRendererMain').map(threadOf))
  const tasks = traceEvents.filter((event) => event.name === 'RunTask' && main.has(threadOf(event)))
  if (tasks.length === 0) throw new Error('the trace has no task of a main thread')
  return tasks.map(({ dur = 0, tdur = 0 }) => ({ elapsedMs: dur / 1000, cpuMs: tdur / 1000 }))
}

/** The JavaScript heaps of the only page and its worker after a garbage collection, and the size of their process. */
export async function readMemory(browser: Browser): Promise<Record<'page' | 'worker' | 'process', number>> {
  const session = await browser.newBrowserCDPSession()
  const { targetInfos } = await session.send('Target.getTargets')
  let lastId = 0
  // Playwright has no session for a worker, so the commands are tunnelled.
  const heapOf = async (type: string): Promise<number> => {
    const targetId = targetInfos.find((each) => each.type === type && each.url.includes('/console/'))?.targetId ?? ''
    const { sessionId } = await session.send('Target.attachToTarget', { targetId, flatten: false })
    const call = (method: string) =>
      new Promise<{ usedSize: number }>((resolve, reject) => {
        const id = ++lastId
        // The target's events come the same way as its replies.
        session.on('Target.receivedMessageFromTarget', ({ message }) => {
          const reply = JSON.parse(message)
          if (reply.id === id && reply.error === undefined) resolve(reply.result)
          else if (reply.id === id) reject(new Error(`${method} in the ${type}: ${reply.error.message}`))
        })
        session.send('Target.sendMessageToTarget', { sessionId, message: JSON.stringify({ id, method }) }).catch(reject)
      })
    await call('HeapProfiler.collectGarbage')
    return (await call('Runtime.getHeapUsage')).usedSize
  }
  const heaps = { page: await heapOf('page'), worker: await heapOf('worker') }
  const { processInfo } = await session.send('SystemInfo.getProcessInfo')
  await session.detach()
  // Chromium has further renderers, which are idle.
  const [busiest] = processInfo
    .filter(({ type }) => type === 'renderer')
    .sort((one, other) => other.cpuTime - one.cpuTime)
  return { ...heaps, process: readProcessUsage(busiest?.id ?? 0).rssBytes }
}

/** What the client of an application sees: when its instances serve a version, and how many requests get lost. */
import type { Endpoint } from './client.ts'
import type { Requests, Wait } from './metrics.ts'

/** An application, as its client reaches it. */
export type Service = {
  readonly findInstances: () => Promise<readonly Endpoint[]>
  /** Resolves to the version that the instance serves; rejects without an answer of 200. */
  readonly ask: (endpoint: Endpoint) => Promise<string>
}

export type Timer = {
  readonly nowMs: () => number
  /** Rejects when the measurement is given up. */
  readonly sleep: (ms: number) => Promise<void>
}

/** A wait is timed from `sinceMs`, and cut off after `limitSeconds`. */
export type Span = { readonly sinceMs: number; readonly limitSeconds: number }

const requestEveryMs = 100

const keyOf = ({ host, port }: Endpoint): string => `${host}:${port}`

/**
 * Polls until `isDone` says so; a rejection means "not yet". The pause is a fiftieth of the time so far, from 20 to 500 ms:
 * that keeps the error near 2 %, and the polls do not slow down a long wait.
 */
export async function timeUntil(
  { nowMs, sleep }: Timer,
  { sinceMs, limitSeconds }: Span,
  isDone: (pauseMs: number) => Promise<boolean>,
): Promise<Wait> {
  while (nowMs() - sinceMs < limitSeconds * 1000) {
    const startMs = nowMs()
    const pauseMs = Math.min(Math.max((startMs - sinceMs) / 50, 20), 500)
    if (await isDone(pauseMs).catch(() => false)) return { kind: 'done', seconds: (nowMs() - sinceMs) / 1000 }
    await sleep(Math.max(0, startMs + pauseMs - nowMs()))
  }
  return { kind: 'over', seconds: limitSeconds }
}

/**
 * Waits until this many listed instances have answered with the version, and no listed one answers with another. A listed
 * instance that does not answer, as on a machine without power, holds nothing up.
 */
export function timeUntilServing(
  timer: Timer,
  span: Span,
  service: Service,
  { instances, version }: { readonly instances: number; readonly version: string },
): Promise<Wait> {
  const answers = new Map<string, string>()
  return timeUntil(timer, span, async (pauseMs) => {
    const listed = await service.findInstances()
    const open = listed.filter((endpoint) => answers.get(keyOf(endpoint)) !== version)
    const ask = (endpoint: Endpoint) =>
      service.ask(endpoint).then(
        (answer) => answers.set(keyOf(endpoint), answer),
        () => answers.delete(keyOf(endpoint)),
      )
    // One instance with another version is enough to go on waiting, and asking them all would load the cluster.
    const old = open.find((endpoint) => answers.has(keyOf(endpoint)))
    const askAll = async (): Promise<unknown> => {
      if (old !== undefined) await ask(old)
      const isStillOld = old !== undefined && (answers.get(keyOf(old)) ?? version) !== version
      return isStillOld || Promise.all(open.filter((endpoint) => endpoint !== old).map(ask))
    }
    await Promise.race([askAll(), timer.sleep(pauseMs)])
    const served = [...new Set(listed.map(keyOf))].flatMap((key) => answers.get(key) ?? [])
    return served.length >= instances && served.every((answer) => answer === version)
  })
}

/**
 * Sends ten requests a second while `work` runs. Each looks the instances up, takes the next one, and is not repeated.
 * If the lookup fails, the previous list is used.
 */
export async function countRequestsDuring<Outcome>(
  { sleep }: Timer,
  service: Service,
  work: () => Promise<Outcome>,
): Promise<{ readonly outcome: Outcome; readonly requests: Requests }> {
  let listed = await service.findInstances()
  const send = async (turn: number): Promise<void> => {
    listed = await service.findInstances().catch(() => listed)
    const sorted = listed.toSorted((one, other) => keyOf(one).localeCompare(keyOf(other)))
    const endpoint = sorted[turn % sorted.length]
    if (endpoint === undefined) throw new Error('no instance is listed')
    await service.ask(endpoint)
  }
  const sent: Promise<unknown>[] = []
  const losses: string[] = []
  let isWorking = true
  const sendAll = async (): Promise<void> => {
    while (isWorking) {
      sent.push(send(sent.length).catch((error) => losses.push(error.message)))
      await sleep(requestEveryMs)
    }
  }
  const working = work().finally(() => {
    isWorking = false
  })
  const [outcome] = await Promise.all([working, sendAll()])
  await Promise.all(sent)
  return { outcome, requests: { sent: sent.length, losses } }
}

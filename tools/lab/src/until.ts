import { setTimeout as delay } from 'node:timers/promises'
import { LabError } from './errors.ts'

export type UntilOptions<T> = {
  /** A description of the awaited condition, for the timeout message. */
  readonly what: string
  /** Only a guard against hangs, because a busy host can be very slow. Default: three minutes. */
  readonly timeoutMs?: number | undefined
  /**
   * The pause between probes. Default: five times the duration of the last probe, from 50 ms to 1 s, because a probe that
   * starts a process would otherwise take a whole core from the cluster that it waits for.
   */
  readonly everyMs?: number | undefined
  /** Whether the value is the one waited for. If it throws, `until` rejects with that error. */
  readonly is: (value: T) => boolean
  /** The hint of the timeout error, such as the end of a log. */
  readonly hint?: (() => string) | undefined
  readonly signal?: AbortSignal | undefined
}

/**
 * Polls `look` until `is` accepts its value, and returns the value. A probe that throws counts as "not yet"; its error
 * is the cause of the timeout.
 *
 * @throws LabError `lab/timeout` that shows the last thing seen
 */
export async function until<T>(look: () => Promise<T> | T, options: UntilOptions<T>): Promise<T> {
  const { what, timeoutMs = 180_000, everyMs, is, hint, signal } = options
  const startMs = performance.now()
  let last: Seen<T>
  for (;;) {
    const probeStartMs = performance.now()
    last = await lookOnce(look)
    if (last.kind === 'value' && is(last.value)) return last.value
    signal?.throwIfAborted()
    if (performance.now() - startMs > timeoutMs) break
    const pauseMs = everyMs ?? Math.min(Math.max(5 * (performance.now() - probeStartMs), 50), 1000)
    await delay(pauseMs, undefined, signal === undefined ? {} : { signal })
  }
  throw new LabError('lab/timeout', `${what}: not within ${timeoutMs / 1000} s; last seen: ${render(last)}`, {
    hint: hint?.(),
    cause: last.kind === 'failure' ? last.error : undefined,
  })
}

type Seen<T> = { readonly kind: 'value'; readonly value: T } | { readonly kind: 'failure'; readonly error: unknown }

async function lookOnce<T>(look: () => Promise<T> | T): Promise<Seen<T>> {
  try {
    return { kind: 'value', value: await look() }
  } catch (error) {
    return { kind: 'failure', error }
  }
}

function render<T>(seen: Seen<T>): string {
  if (seen.kind !== 'value') return 'nothing'
  const text = typeof seen.value === 'string' ? seen.value : (JSON.stringify(seen.value) ?? 'nothing')
  return text.slice(0, 2000)
}

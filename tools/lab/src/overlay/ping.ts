/** Pings an address from a network namespace, and counts the replies. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { until } from '../until.ts'
import type { Namespace } from './namespace.ts'

export type PingAnswer = {
  readonly ok: boolean
  /** The TTL of the reply. */
  readonly ttl?: number
}

export type PingOptions = {
  /** Total length of the packet in bytes, with "do not fragment"; absent: 84, and fragments are allowed. */
  readonly ipLength?: number | undefined
  /** How long to wait for the reply. The default of 1 suits callers that retry or expect no reply. */
  readonly timeoutSeconds?: number
}

/** One echo request. */
export async function ping(
  from: Namespace,
  to: string,
  { ipLength, timeoutSeconds = 1 }: PingOptions = {},
): Promise<PingAnswer> {
  const size = ipLength === undefined ? [] : ['-M', 'do', '-s', String(ipLength - 28)]
  const { code, stdout } = await from.run(['ping', '-n', '-c', '1', '-W', String(timeoutSeconds), ...size, to])
  const ttl = /ttl=(\d+)/.exec(stdout)?.[1]
  return { ok: code === 0, ...(ttl === undefined ? {} : { ttl: Number(ttl) }) }
}

export type PingCount = { readonly sent: number; readonly received: number }

/**
 * Sends an echo request every 10 ms, and resolves on the first reply. `stop` waits for replies in flight, then returns
 * how many requests were sent before the call and how many of those were answered.
 *
 * @throws LabError `lab/timeout` if replies never start, or stop coming
 */
export async function startPings(from: Namespace, to: string): Promise<{ readonly stop: () => Promise<PingCount> }> {
  const [file, args] = from.inside(['ping', '-n', '-i', '0.01', to])
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', file, ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
  const said = { stdout: '', stderr: '' }
  for (const stream of ['stdout', 'stderr'] as const) {
    child[stream].setEncoding('utf8').on('data', (text: string) => {
      said[stream] += text
    })
  }
  const closed = once(child, 'close').catch(() => undefined)
  const end = async (): Promise<void> => {
    child.kill('SIGKILL')
    await closed
  }
  const answered = (): readonly number[] =>
    Array.from(said.stdout.matchAll(/icmp_seq=(\d+) ttl/g), ([, seq]) => Number(seq))
  const untilAnswered = (request: number): Promise<number> =>
    until(() => answered().at(-1) ?? 0, {
      what: `an answer of ${to} to request ${request}`,
      is: (last) => last >= request,
    })
  await untilAnswered(1).catch(async (error: unknown) => {
    await end()
    throw error
  })
  return {
    stop: async () => {
      try {
        // On SIGQUIT, ping prints its statistics and continues.
        child.kill('SIGQUIT')
        const count = (): number => Number(/\d+\/(\d+) packets/.exec(said.stderr)?.[1])
        const sent = await until(count, { what: 'the statistics of ping', is: (found) => found > 0 })
        // Replies handled on different CPUs can be reordered slightly, so wait for ten more.
        await untilAnswered(sent + 10)
        return { sent, received: new Set(answered().filter((request) => request <= sent)).size }
      } finally {
        await end()
      }
    },
  }
}

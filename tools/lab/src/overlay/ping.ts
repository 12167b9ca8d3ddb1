/** Packets from one namespace to an address, counted by the sender. */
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
  /** How long the answer is waited for. The default of 1 is for callers that ask again, or expect none. */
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
 * Echo requests every 10 ms; resolves when the first is answered. `stop` gives how many went out before it was called, and
 * how many of these were answered: it waits for those that are on their way.
 *
 * @throws LabError `lab/timeout` when no answers come, or no more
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
        const sent = await until(count, { what: 'the figures of ping', is: (found) => found > 0 })
        // Answers that pass different processors may overtake each other by a few.
        await untilAnswered(sent + 10)
        return { sent, received: new Set(answered().filter((request) => request <= sent)).size }
      } finally {
        await end()
      }
    },
  }
}

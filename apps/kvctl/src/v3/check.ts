/** `check perf`: writes at a fixed rate for a minute, and judges the result by etcdctl's limits. */

import { randomBytes } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { choiceFlag, stringFlag } from '@cluster/cli'
import type { EtcdApi } from '@cluster/etcd-api'
import { defineGroup } from '../define-command.ts'
import { defineV3Command, failure, reasonOf, type V3Context, v3Exit } from './command.ts'
import { connect } from './connection.ts'
import { selectRange } from './operations.ts'
import { printLines } from './output.ts'

const loads = {
  s: { writesPerSecond: 150, writers: 50 },
  m: { writesPerSecond: 1000, writers: 200 },
  l: { writesPerSecond: 8000, writers: 500 },
  xl: { writesPerSecond: 15_000, writers: 1000 },
} as const
type Load = (typeof loads)[keyof typeof loads]

const durationSeconds = 60
const keyBytes = 256
const valueBytes = 1024

/** `errors` counts the failed writes by their reason. */
export type Measurement = {
  readonly seconds: number
  readonly latenciesSeconds: readonly number[]
  readonly errors: ReadonlyMap<string, number>
}

const perf = defineV3Command({
  description: [
    'Writes keys of 1 KiB for a minute, and then deletes them. They count against the quota until the history is',
    'compacted. Exits with 1 if the cluster is too slow.',
  ].join('\n'),
  flags: {
    load: choiceFlag({
      choices: ['s', 'm', 'l', 'xl'],
      default: 's',
      help: '150, 1,000, 8,000 or 15,000 writes per second',
    }),
    prefix: stringFlag({
      placeholder: 'KEY',
      default: '/etcdctl-check-perf/',
      help: 'Write below this prefix, which must be unused',
    }),
  },
  async run(context, { flags }) {
    await using api = await connect(context)
    const prefix = Buffer.from(flags.prefix)
    const range = selectRange({ prefix: true }, [prefix])
    if ((await api.range({ ...range, countOnly: true })).count > 0)
      throw failure(`prefix ${JSON.stringify(flags.prefix)} has keys`, v3Exit.badInput, 'choose another --prefix')
    const load = loads[flags.load]
    const measurement = await measure(context, api, load, prefix)
    // The keys are also deleted after an interrupt.
    await api.deleteRange(range, { signal: new AbortController().signal, timeoutMs: 30_000 })
    context.signal.throwIfAborted()
    const { lines, hasPassed } = judgePerformance(measurement, load.writesPerSecond)
    printLines(context, lines)
    if (!hasPassed) throw failure('the cluster is too slow for this load')
  },
})

async function measure({ clock, signal }: V3Context, api: EtcdApi, load: Load, prefix: Buffer): Promise<Measurement> {
  const now = (): number => clock.monotonicMs() / 1000
  const [start, value] = [now(), Buffer.alloc(valueBytes)]
  const latenciesSeconds: number[] = []
  const errors = new Map<string, number>()
  // An interrupt does not cancel a write, which could otherwise be applied after the keys were deleted.
  const put = () =>
    api.put({ key: Buffer.concat([prefix, randomBytes(keyBytes)]), value }, { signal: new AbortController().signal })
  const write = async (writer: number): Promise<void> => {
    for (let number = writer; number < durationSeconds * load.writesPerSecond; number += load.writers) {
      const waitSeconds = start + number / load.writesPerSecond - now()
      if (waitSeconds > 0) await clock.sleep(1000 * waitSeconds, signal)
      const sent = now()
      if (signal.aborted || sent > start + durationSeconds) return
      await put().then(
        () => latenciesSeconds.push(now() - sent),
        (error: unknown) => errors.set(reasonOf(error), (errors.get(reasonOf(error)) ?? 0) + 1),
      )
    }
  }
  setMaxListeners(0, signal)
  await Promise.all(Array.from({ length: load.writers }, (_, writer) => write(writer)))
  return { seconds: now() - start, latenciesSeconds, errors }
}

/** The report in etcdctl's words. A cluster passes with no error, 90% of the rate, and low and steady latencies. */
export function judgePerformance({ seconds, latenciesSeconds: all, errors }: Measurement, writesPerSecond: number) {
  const mean = (values: readonly number[]): number => values.reduce((sum, one) => sum + one, 0) / (values.length || 1)
  const rate = Math.round(all.length / seconds)
  const slowest = all.reduce((most, one) => Math.max(most, one), 0)
  const average = mean(all)
  const stddev = Math.sqrt(mean(all.map((one) => (one - average) ** 2)))
  const checks: readonly (readonly [isMet: boolean, passed: string, failed: string, figure: string])[] = [
    [rate > 0.9 * writesPerSecond, 'Throughput is', 'Throughput too low:', `${rate} writes/s`],
    [slowest <= 0.5, 'Slowest request took', 'Slowest request took too long:', `${slowest.toFixed(6)}s`],
    [stddev <= 0.1, 'Stddev is', 'Stddev too high:', `${stddev.toFixed(6)}s`],
  ]
  const hasPassed = errors.size === 0 && checks.every(([isMet]) => isMet)
  const lines = [
    ...[...errors].map(([reason, count]) => `FAIL: ERROR(${reason}) -> ${count}`),
    ...checks.map(([isMet, passed, failed, figure]) => `${isMet ? `PASS: ${passed}` : `FAIL: ${failed}`} ${figure}`),
    hasPassed ? 'PASS' : 'FAIL',
  ]
  return { lines, hasPassed }
}

export const check = defineGroup([
  { name: 'perf', summary: 'Check that the cluster sustains a rate of writes', ...perf },
])

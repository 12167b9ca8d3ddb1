import { EventEmitter, once } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import type { Clock } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { runCommand } from './command.ts'
import { type Activity, processTreeOf, readActivity, waitForStall } from './progress.ts'

/** Each wait passes at once. */
function createHurriedClock(): Clock {
  const time = createManualClock(0)
  return { ...time, sleep: (ms) => setImmediate().then(() => time.advance(ms)) }
}

it.each<[string, number | 'never', (seconds: number) => Activity]>([
  ['does nothing', 120, () => ({ bytes: 0, cpuMs: 0 })],
  ['only sends keep-alives and collects garbage', 120, (seconds) => ({ bytes: seconds * 50, cpuMs: seconds * 20 })],
  ['uploads for ten minutes, and then waits', 720, (seconds) => ({ bytes: Math.min(seconds, 600) * 1e6, cpuMs: 0 })],
  ['uploads 1 KB a second', 'never', (seconds) => ({ bytes: seconds * 1000, cpuMs: 0 })],
  ['only computes', 'never', (seconds) => ({ bytes: 0, cpuMs: seconds * 100 })],
])('a command that %s counts as stalled after this many seconds: %s', async (_, expected, activityAt) => {
  const [clock, stop] = [createHurriedClock(), new AbortController()]
  const beganMs = clock.monotonicMs()
  const seconds = (): number => (clock.monotonicMs() - beganMs) / 1000
  const read = (): Activity => {
    if (seconds() > 1000) stop.abort()
    return activityAt(seconds())
  }
  expect((await waitForStall(read, 120_000, clock, stop.signal)) ? seconds() : 'never').toBe(expected)
})

it('a stalled command ends although it ignores SIGINT, and its child keeps its output open', async () => {
  const [time, started] = [createManualClock(0), new EventEmitter()]
  const script = 'trap "" INT; sleep 600 & echo $!; wait'
  let hasEnded = false
  const running = runCommand(['sh', '-c', script], { clock: time, onLine: (line) => started.emit('line', line) })
  void running.then(() => (hasEnded = true))
  await once(started, 'line')
  while (!hasEnded) await Promise.all([time.advance(5000), setImmediate()])
  expect(await running).toMatchObject({ isStalled: true, code: 137 })
})

it('the input and output of a grandchild count as progress', async () => {
  const [stop, started] = [new AbortController(), new EventEmitter()]
  const script = `trap 'kill $!' INT; top=$$; sh -c "head -c 1000000 /dev/zero > /dev/null; echo $top; exec sleep 600" & wait`
  const running = runCommand(['sh', '-c', script], {
    signal: stop.signal,
    onLine: (line) => started.emit('line', line),
  })
  const { bytes } = readActivity(processTreeOf(Number(await once(started, 'line'))))
  stop.abort()
  expect([bytes > 2_000_000, (await running).isStalled]).toEqual([true, false])
})

import { setImmediate } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { coalesceCalls, createKeyedSerialQueue, createSerialQueue } from './serial-queue.ts'

const logged = (log: string[], name: string) => async () => {
  log.push(`+${name}`)
  await setImmediate()
  log.push(`-${name}`)
  if (name === 'bad') throw new Error(name)
  return name
}

it('tasks run one after the other, also after a failure', async () => {
  const log: string[] = []
  const enqueue = createSerialQueue()
  const results = await Promise.allSettled(['bad', 'good'].map((name) => enqueue(logged(log, name))))
  expect(results).toMatchObject([{ status: 'rejected' }, { value: 'good' }])
  expect(log).toEqual(['+bad', '-bad', '+good', '-good'])
})

it('a task waits for all earlier tasks of its key, and for no other', async () => {
  const log: string[] = []
  const enqueue = createKeyedSerialQueue()
  void enqueue('a', logged(log, 'bad')).catch(() => undefined)
  void enqueue('a', logged(log, 'second'))
  await enqueue('b', logged(log, 'other'))
  await enqueue('a', logged(log, 'third'))
  expect(log).toEqual(['+bad', '+other', '-bad', '+second', '-other', '-second', '+third', '-third'])
})

it('calls during a run share the next run', async () => {
  let runs = 0
  const read = coalesceCalls(() => setImmediate(++runs))
  const first = read()
  await Promise.resolve()
  expect(await Promise.all([first, read(), read()])).toEqual([1, 2, 2])
})

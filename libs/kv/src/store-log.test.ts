import { type Logger, silentLogger } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { KvError, type KvErrorCode } from './errors.ts'
import { createStoreOutageLog } from './store-log.ts'

function start() {
  const clock = createManualClock()
  const lines: string[] = []
  const tell = (message: string, fields?: object): void => void lines.push(`${message} ${JSON.stringify(fields)}`)
  const log: Logger = { ...silentLogger, warn: tell, info: tell }
  return { clock, lines, store: createStoreOutageLog(log, clock, 'units keep running') }
}

const failure = (code: KvErrorCode, hint?: string) => new KvError(code, 'it failed', { hint })

it('logs an outage once, with the hint, and logs its end', async () => {
  const { clock, lines, store } = start()
  store.failed(failure('kv/timeout', 'look at the store'))
  store.outageStarted(failure('kv/unavailable', 'start the store'))
  for (let minute = 0; minute < 5; minute++) {
    store.failed(failure('kv/unavailable'))
    await clock.advance(61_000)
  }
  store.outageEnded()
  store.failed(failure('kv/timeout'))
  store.outageEnded()
  expect(lines).toEqual([
    'trouble with the store; units keep running {"error":"it failed: look at the store","code":"kv/timeout"}',
    'the store answers again {"outageMs":305000}',
  ])
  store.outageStarted(failure('kv/unavailable'))
  expect(lines).toHaveLength(3)
})

it('logs an error with another hint separately, and again after a quiet minute', async () => {
  const { clock, lines, store } = start()
  for (let count = 0; count < 100; count++) {
    store.failed(failure('kv/refused', 'make room'), { unit: `${count}` })
    store.failed(failure('kv/refused', 'grant rights'))
    await clock.advance(2000)
  }
  expect(lines).toHaveLength(2)
  await clock.advance(60_000)
  store.failed(failure('kv/refused', 'make room'))
  expect(lines).toHaveLength(3)
})

it.each(['kv/invalid-key', 'kv/aborted', 'kv/compacted'] as const)('%s is not a failure of the store', (code) => {
  const { lines, store } = start()
  expect(store.failed(failure(code))).toBe(false)
  expect(store.failed(new Error('ours'))).toBe(false)
  expect(lines).toEqual([])
})

import { setImmediate } from 'node:timers/promises'
import { seededRandom, silentLogger } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createTrustManager } from './trust-manager.ts'

it('a machine that asks for revocations waits for more than the quickest member', async () => {
  const unavailable = () => Promise.reject(new Error('no files'))
  const manager = await createTrustManager({
    machine: 'a',
    hostName: 'a',
    lifetimeMs: 1,
    storage: { read: unavailable, write: unavailable, readAuthority: unavailable, writeAuthority: unavailable },
    clock: createManualClock(),
    random: seededRandom(1),
    log: silentLogger,
  })
  const answer: ((entry: undefined) => void)[] = []
  const member = { get: () => new Promise<undefined>((resolve) => answer.push(resolve)) }
  const refresh = manager.refreshRevocations([member, member, member], '/trust', new AbortController().signal)
  const state = () => Promise.race([refresh.then(() => 'done'), setImmediate('waiting')])
  expect(answer).toHaveLength(3)
  answer[0]?.(undefined)
  expect(await state()).toBe('waiting')
  answer[1]?.(undefined)
  expect(await state()).toBe('done')
})

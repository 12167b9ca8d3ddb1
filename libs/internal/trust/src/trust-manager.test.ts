import { setImmediate } from 'node:timers/promises'
import { seededRandom, silentLogger } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createTrustManager } from './trust-manager.ts'

const unavailable = () => Promise.reject(new Error('no files'))
const openManager = (clock = createManualClock()) =>
  createTrustManager({
    machine: 'a',
    hostName: 'a',
    lifetimeMs: 1,
    storage: { read: unavailable, write: unavailable, readAuthority: unavailable, writeAuthority: unavailable },
    clock,
    random: seededRandom(1),
    log: silentLogger,
  })

it('a machine that asks for revocations waits for more than the quickest member', async () => {
  const manager = await openManager()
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

it('a member that has not answered is asked again every three seconds, until it answers', async () => {
  const [clock, round] = [createManualClock(), new AbortController()]
  const requests = { revoked: 0, late: 0, lost: 0 }
  const member = (name: keyof typeof requests, failures: number) => ({
    get: async () => (requests[name]++ < failures ? Promise.reject(new Error('down')) : undefined),
  })
  const members = [member('revoked', 0), member('late', 2), member('lost', Infinity)]
  await (await openManager(clock)).refreshRevocations(members, '/trust', round.signal)
  await clock.advance(12_000)
  round.abort()
  await clock.advance(12_000)
  expect(requests).toEqual({ revoked: 1, late: 3, lost: 5 })
})

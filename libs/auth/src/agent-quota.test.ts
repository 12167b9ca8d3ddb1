import { expect, it } from 'vitest'
import { createAgentStorageQuota } from './agent-quota.ts'

const hourMs = 3_600_000
const large = 'x'.repeat(2 ** 20)

function openRoom() {
  const [room, stored] = [createAgentStorageQuota(), new Map<string, string>()]
  const put = (key: string, value: string, { nowMs = 0, machine = 'me', replaces = stored.get(key) } = {}): boolean => {
    const facts = {
      machine,
      fleet: '/f',
      overlay: '/net',
      valueAt: (at: string) => stored.get(at),
      isOwnLease: () => true,
    }
    const request = { kind: 'put', key, value, replaces, ttlSeconds: 300, isConditional: false } as const
    const isAllowed = room(request, facts, nowMs).kind === 'allow'
    if (isAllowed) stored.set(key, value)
    return isAllowed
  }
  return { put, stored }
}
/** How often it works, of at most 100,000 times. */
function countOf(attempt: (count: number) => boolean): number {
  let count = 0
  while (count < 100_000 && attempt(count)) count++
  return count
}

it.each<[string, number, (put: ReturnType<typeof openRoom>['put'], count: number) => boolean]>([
  ['large values', 63, (put, count) => put(`/f/states/${count}/me`, large)],
  ['empty values', 64_000, (put, count) => put(`/f/states/${count}/me`, '')],
  ['one key, again and again', 32, (put) => put('/f/cordon/me', large)],
  ['one answer, again and again', 33, (put) => put('/f-answers/1', large)],
  ['values to compare with', 65, (put) => put('/f/cordon/me', '', { replaces: large })],
])('an agent cannot fill the store with %s', (_, about, attempt) => {
  const { put } = openRoom()
  expect(countOf((count) => attempt(put, count)) / about).toBeCloseTo(1, 1)
})

it('an agent over its quota can still refresh its keys and answer log requests, and other agents are unaffected', () => {
  const { put } = openRoom()
  put('/f/machines/me/object', 'here')
  countOf((count) => put(`/f/states/${count}/me`, ''))
  expect(countOf(() => put('/f/machines/me/object', 'here'))).toBe(100_000)
  expect([put('/f-answers/1', large), put('/f/cordon/you', large, { machine: 'you' })]).toEqual([true, true])
})

it('the quota of deleted keys is released within an hour', () => {
  const { put, stored } = openRoom()
  const fill = (nowMs: number): number => countOf((count) => put(`/net/subnets/${nowMs}-${count}`, large, { nowMs }))
  expect([fill(0), fill(hourMs)]).toEqual([63, 0])
  stored.clear()
  expect([fill(2 * hourMs - 1), fill(2 * hourMs)]).toEqual([0, 63])
})

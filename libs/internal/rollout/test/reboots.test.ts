/** The window and the rule for the store. The state machine runs on the real engine in libs/internal/fleet/test/reboots*.test.ts. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { currentOrNextWindow, parseRebootWindow, type RebootWindow } from '../src/index.ts'
import { storeObjection } from '../src/reboot/store-health.ts'

const hourMs = 3_600_000

function windowOf(text: string): RebootWindow {
  const window = parseRebootWindow(text)
  if (!window.ok) throw new Error(window.error)
  return window.value
}

describe('a reboot window', () => {
  /** Berlin in 2026: summer time begins on Sunday, 29 March, at 01:00 UTC. */
  const berlin = (atMs: number): number => (atMs < Date.parse('2026-03-29T01:00Z') ? 1 : 2) * hourMs

  it.each([
    ['Sun 03:00 2h', '2026-03-01T01:59Z', '2026-03-01T02:00'],
    ['Sun 03:00 2h', '2026-03-01T03:59Z', '2026-03-01T02:00'],
    ['Sun 03:00 2h', '2026-03-01T04:00Z', '2026-03-08T02:00'],
    ['saturday 23:30 1h30m', '2026-02-28T23:45Z', '2026-02-28T22:30'],
    ['Mon,Thu 4:00 1h', '2026-03-03T00:00Z', '2026-03-05T03:00'],
    ['Tue 12:00 1h', '2026-03-01T00:00Z', '2026-03-03T11:00'],
    ['Wed 12:00 1h', '2026-03-01T00:00Z', '2026-03-04T11:00'],
    ['Fri 12:00 1h', '2026-03-01T00:00Z', '2026-03-06T11:00'],
    ['Mon 12:00 167h', '2026-03-09T09:00Z', '2026-03-02T11:00'],
    ['00:30 1h', '2026-03-03T12:00Z', '2026-03-03T23:30'],
    ['Sun 05:00 1h', '2026-03-25T00:00Z', '2026-03-29T03:00'],
  ])('"%s" at %s opens at %s UTC', (text, now, opens) => {
    expect(currentOrNextWindow(windowOf(text), Date.parse(now), berlin).opensAtMs).toBe(Date.parse(`${opens}Z`))
  })

  it.each([
    ['Sun 03:00', '[DAY] HH:MM LENGTH'],
    ['Son 03:00 2h', 'days'],
    ['Sat,Son 03:00 2h', 'days'],
    ['24:00 2h', 'time'],
    ['03:60 2h', 'time'],
    ['03:00 59s', 'length'],
    ['03:00 2', 'length'],
    ['03:00 -2h', 'length'],
    ['03:00 200h', 'length'],
  ])('"%s" is refused', (text, expected) => {
    expect(parseRebootWindow(text)).toEqual({ ok: false, error: expect.stringContaining(expected) })
  })
})

it('no reboot, forced or not, takes the quorum from a store of three or more that has one', async () => {
  const member = fc.record({ isHealthy: fc.boolean(), hasSlot: fc.boolean() })
  await fc.assert(
    fc.property(fc.array(member, { minLength: 2, maxLength: 6 }), fc.boolean(), (others, isForced) => {
      const members = [{ isHealthy: true }, ...others].map(({ isHealthy }, at) => ({
        name: `m${at}`,
        machines: [`m${at}`],
        votes: true,
        isHealthy,
      }))
      const holders = others.flatMap(({ hasSlot }, at) => (hasSlot ? `m${at + 1}` : []))
      const objection = storeObjection(members, { machine: 'm0', holders, isForced })
      const left = others.filter(({ isHealthy, hasSlot }) => isHealthy && !hasSlot).length
      if (left === others.length) expect(objection).toBeUndefined()
      else if (!isForced || 2 * left <= members.length) expect(objection).toBeDefined()
    }),
  )
})

it('members of the store that cannot be told apart do not all count as the own member of a machine', () => {
  const objection = (unhealthy: string, holders: readonly string[], isForced = false) => {
    const machines = ['m0', 'm1', 'm2']
    const members = ['a', 'b', 'c'].map((name) => ({ name, machines, votes: true, isHealthy: name !== unhealthy }))
    return storeObjection(members, { machine: 'm0', holders, isForced })
  }
  expect(objection('', [])).toBeUndefined()
  expect(objection('', ['m1'])).toMatchObject({ kind: 'store-member-rebooting', member: 'a' })
  expect(objection('b', [])).toMatchObject({ kind: 'store-member-unhealthy', member: 'b' })
  expect(objection('b', [], true)).toMatchObject({ kind: 'store-member-unhealthy', member: 'b' })
})

it.each([
  [['up', 'down'], false],
  [['up', 'up', 'down'], false],
  [['up', 'learner', 'down'], false],
  [['up', 'up', 'up', 'down'], true],
])('beside the members %j, --force may reboot a member: %s', (others, isAllowed) => {
  const members = ['up', ...others].map((state, at) => ({
    name: `m${at}`,
    machines: [`m${at}`],
    votes: state !== 'learner',
    isHealthy: state !== 'down',
  }))
  const objection = storeObjection(members, { machine: 'm0', holders: [], isForced: true })
  expect(objection?.kind).toBe(isAllowed ? undefined : 'store-member-unhealthy')
})

it('a reboot waits while the members of the store cannot be read', () => {
  const question = { machine: 'm0', holders: [], isForced: false }
  expect(storeObjection(undefined, question)).toEqual({ kind: 'store-unreadable' })
})

import type { FleetUnitState, UnitReport } from '@cluster/fleet-api'
import { expect, it } from 'vitest'
import { createStartChecker } from './outcome.ts'

const said = (activeState: string, report: UnitReport): FleetUnitState => ({
  ...{ name: 'a.timer', machineId: '1a', hash: '0'.repeat(40), loadState: 'loaded', subState: '' },
  ...{ activeState, report },
})
const expected = { targetState: 'launched', options: [], originalTimeoutMs: 10_000 } as const

it('what a unit lacks may be on its way, when the same command sends it', () => {
  const text = 'in whatever words'
  const lacking = said('inactive', {
    job: { kind: 'start', result: 'failed' },
    reason: { kind: 'missing-trigger', text, about: 'a.service' },
  })
  const up = said('active', { job: { kind: 'start', result: 'done' } })
  expect(createStartChecker(expected)(lacking, 3000)).toEqual({ kind: 'failed' })
  const watch = createStartChecker({ ...expected, together: ['a.timer', 'a.service'] })
  expect([watch(lacking, 3000), watch(lacking, 7000), watch(up, 7500)]).toEqual([undefined, undefined, { kind: 'up' }])
  expect(watch(lacking, 8000)).toEqual({ kind: 'failed' })
})

it('a restart that was refused has failed, though the unit goes on running', () => {
  const reason = { kind: 'name-taken', text: 'this machine has its own a.service' }
  const refused = said('active', { order: '2', job: { kind: 'restart', result: 'failed' }, reason })
  expect(createStartChecker({ ...expected, order: '2' })(refused, 100)).toEqual({ kind: 'failed' })
})

it('a service that was started anew behind its socket is up; one that begins again and again is not', () => {
  const options = [{ section: 'Service', name: 'ExecStart', value: '/bin/web' }]
  const run = (invocation: string) => said('active', { invocation, job: { kind: 'start', result: 'done' } })
  const once = createStartChecker({ ...expected, options })
  expect([once(run('1'), 0), once(run('2'), 500), once(run('2'), 3600)]).toEqual([undefined, undefined, { kind: 'up' }])
  const looping = createStartChecker({ ...expected, options })
  const seen = Array.from({ length: 20 }, (_, count) => looping(run(`${count}`), count * 500)?.kind)
  expect([seen.indexOf('failed'), seen.includes('up')]).toEqual([17, false])
})

import { expect, it } from 'vitest'
import { mirrorOf } from '../../test/mirror-of.ts'
import { createArrivalCheck } from './arrivals.ts'

it('a moved unit in a restart loop has failed, also while it is active between two crashes', () => {
  const place = { name: 'web.service', machineId: 'm2' }
  const report = { start: { status: 'succeeded' }, restartLoop: { kind: 'unknown', text: '3 restarts' } } as const
  const state = { ...place, hash: '', loadState: 'loaded', activeState: 'active', subState: 'running', report }
  const now = mirrorOf([{ ...place, options: [], targetState: 'launched' }], [], {}, [state])
  const check = createArrivalCheck(mirrorOf([], []), new Set(['m1']))
  expect(check(now, [place.name], 0)).toEqual({ starting: [], failed: [state] })
})

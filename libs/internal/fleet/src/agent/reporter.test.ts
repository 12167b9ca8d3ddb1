import { expect, it } from 'vitest'
import { unitKeys, viewOf } from '../../test/secret-views.ts'
import { summarizeUnit } from './managed-units.ts'
import { createUnitStateReporter } from './reporter.ts'
import { initialManagedUnit, nextUnitState, type UnitEvent } from './unit-fsm.ts'

const view = viewOf({ ...unitKeys('a.service', '[Service]\nExecStart=/bin/a\n'), 'job/a.service/target': 'm1' })
const hash = view.units.get('a.service')?.hash ?? ''

/** The reason that is published for an inactive unit, of which the agent knows only this event. */
function reasonAfter(event: UnitEvent) {
  const report = createUnitStateReporter(
    { machine: 'm1', bootId: '' },
    { of: (_: string, invocationId: string) => ({ invocationId, lines: [] }), keepOnly() {} },
    () => ({}),
  )
  const runtime = { loadState: 'loaded', activeState: 'inactive', subState: 'dead', hash }
  const summary = summarizeUnit(nextUnitState(initialManagedUnit, event), hash)
  const { states } = report(view, new Map([['a.service', runtime]]), new Map([['a.service', summary]]), 0, new Set())
  return states.get('a.service')?.report?.reason
}

it('reports a stop for an inactive unit that an earlier fleetd has started', () =>
  expect(reasonAfter({ type: 'adopted', lifecycle: { kind: 'launched', hash, launchedHash: hash } })?.kind).toBe(
    'stopped',
  ))

it('reports no stop for a unit that has never run here, when the record of its end elsewhere is deleted', () =>
  expect(reasonAfter({ type: 'loaded', hash, hasEndedElsewhere: true })).toBeUndefined())

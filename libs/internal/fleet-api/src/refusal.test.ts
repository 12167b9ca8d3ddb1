import { expect, it } from 'vitest'
import { refusal, renderRefusals } from './refusal.ts'
import { decode } from './wire.ts'

it('a refusal of a newer fleetd keeps its sentences', () =>
  expect(decode(refusal, { kind: 'new', count: 1, text: 'no', hint: 'wait' })).toEqual({
    ok: true,
    value: { kind: 'unknown', text: 'no', hint: 'wait' },
  }))

it('the details and the remedy of each refusal are indented below it', () =>
  expect(
    renderRefusals([
      { kind: 'no-key', text: 'first', reasons: ['detail'], hint: 'remedy' },
      { kind: 'not-a-key', text: 'second', hint: 'other remedy' },
    ]),
  ).toEqual(['first', '  detail', '  remedy', 'second', '  other remedy']))

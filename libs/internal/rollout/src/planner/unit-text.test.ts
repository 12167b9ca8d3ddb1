import { expect, it } from 'vitest'
import { mayStartSlowly, parseUnitText } from './unit-text.ts'

it.each([
  ['', 'Recover=on-failure', true],
  ['', 'Recover=no', false],
  ['', 'Global=true', false],
  ['', 'Sticky=yes', true],
  ['StateDirectory=db', 'Sticky=yes\nRecover=no', true],
  ['StateDirectory=db', 'Global=true\nRecover=no', true],
  ['StateDirectory=db', 'Sticky=no\nRecover=no', false],
  ['StateDirectory=db', 'Sticky=yes\nRecover=restart', false],
  ['StateDirectory=db', 'Sticky=yes\nRecover=no\nAutoRollback=yes', false],
])('a service with %j and %j may start slowly: %s', (data, fleet, expected) =>
  expect(mayStartSlowly(parseUnitText(`[Service]\nExecStart=/bin/db\n${data}\n[X-Fleet]\n${fleet}\n`))).toBe(expected),
)

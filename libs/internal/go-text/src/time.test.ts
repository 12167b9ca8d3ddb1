import { expect, it } from 'vitest'
import { renderGoLogTime, renderGoTime } from './time.ts'

it.each([
  [Date.UTC(2026, 10, 21, 5, 32, 48), 0, '2026-11-21T05:32:48Z'],
  [Date.UTC(2026, 10, 21, 5, 32, 48, 250), 60, '2026-11-21T06:32:48.25+01:00'],
  [Date.UTC(2026, 10, 21, 0, 0, 0, 1), -210, '2026-11-20T20:30:00.001-03:30'],
  [-1, 60, '1970-01-01T00:59:59.999+01:00'],
  [Date.UTC(2026, 10, 21) + 0.5, 0, '2026-11-21T00:00:00.0005Z'],
])('%d at %d minutes is %s', (ms, zone, expected) => expect(renderGoTime(ms, zone)).toBe(expected))

it('a line of a log begins with the local time', () =>
  expect(renderGoLogTime(Date.UTC(2026, 10, 21, 5, 32, 48, 250), 60)).toBe('2026-11-21 06:32:48.250000'))

import { expect, it } from 'vitest'
import { mayStartSlowly, needsSameRoom, parseUnitText } from './unit-text.ts'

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

it.each([
  ...['Memory=1G', 'Port=80', 'MaxPer=machine=1', 'MachineMetadata=disk=ssd', 'Conflicts=db.service'].map(
    (line) => [line, false] as const,
  ),
  ['MinReadySec=9', true] as const,
])('an update that adds %s may have several spares: %s', (line, expected) => {
  const textWith = (fleet: string) => parseUnitText(`[Service]\nExecStart=/bin/web\n[X-Fleet]\nMaxSurge=9\n${fleet}\n`)
  expect(needsSameRoom(textWith(''), textWith(line))).toBe(expected)
})

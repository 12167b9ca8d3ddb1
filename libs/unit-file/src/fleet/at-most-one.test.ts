import { expect, it } from 'vitest'
import { readAtMostOneFromText } from './at-most-one.ts'

const read = (lines: string) =>
  readAtMostOneFromText('db@1.service', `[Service]\n${lines}\n[X-Fleet]\nAtMostOne=true\n`)

it.each([
  ['', 2000],
  ['TimeoutStopSec=infinity', 2000],
  ['TimeoutStopSec=0', 2000],
  ['TimeoutStopSec=10\nTimeoutSec=20', 20_000],
  ['TimeoutStopSec=2h', 50 * 60_000],
])('with %j, a unit without a permit is killed after %i ms', (lines, graceMs) => {
  expect(read(lines)?.graceMs).toBe(graceMs)
})

it('the containers with a fixed name are killed with their unit', () => {
  const lines = 'ExecStartPre=/bin/podman run image\nExecStart=/bin/podman run --name db-%i image'
  expect(read(lines)?.containers).toEqual([{ client: '/bin/podman', name: 'db-1' }])
})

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

it.each([
  ['ExecStartPre=/bin/docker run -d --name db image', '/bin/docker'],
  ['ExecStartPre=docker create --name db image\nExecStart=docker start -a db', 'docker'],
  ['ExecStartPre=podman pod create --name shop\nExecStart=podman run --pod shop --name db image', 'podman'],
  ['ExecStart=docker start -a db', 'docker'],
  ['ExecStartPre=podman pod start shop\nExecStart=podman container start --detach-keys x --attach %p', 'podman'],
  [`ExecStart=/bin/sh -c 'docker start db 2>/dev/null && exec sleep infinity'`, 'docker'],
  [`ExecStart=/bin/sh -c 'docker start db; docker wait other'`, 'docker'],
  ['ExecStartPost=-nerdctl run --name=db image', 'nerdctl'],
  ['ExecStart=/bin/podman run \\\n  --name db image', '/bin/podman'],
  [`ExecStart=/bin/sh -c 'exec docker container run --name %p image'`, 'docker'],
])('the container of %j is killed with its unit', (line, client) =>
  expect(read(line)?.containers).toEqual([{ client, name: 'db' }]),
)

it('every container of a unit is killed', () => {
  const lines = 'ExecStartPre=docker run -d --name a image\nExecStart=docker run --name db.b_1 image'
  expect(read(lines)?.containers.map(({ name }) => name)).toEqual(['a', 'db.b_1'])
})

it.each<[string, boolean]>([
  ...['true', 'yes', '1', 'on', 't', 'True', 'YES', '"true"', 'false\nAtMostOne=true'].map(
    (value): [string, boolean] => [value, true],
  ),
  ['no', false],
  ['true\nAtMostOne=false', false],
])('AtMostOne=%j fences the unit: %s', (value, isFenced) =>
  expect(readAtMostOneFromText('db.service', `[X-Fleet]\nAtMostOne=${value}\n`) !== undefined).toBe(isFenced),
)

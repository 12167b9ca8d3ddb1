import { expect, it } from 'vitest'
import { describeUnit } from './describe-unit.ts'
import { readOptionsOrEmpty } from './read-options.ts'

const describeText = (text: string) => describeUnit({ name: 'a.service', options: readOptionsOrEmpty(`${text}\n`) })

it.each([
  ['[Service]\nExecStart=/bin/a', 'server'],
  ['[Service]\nType=oneshot\nType=notify\nExecStart=/bin/a', 'server'],
  ['[Service]\nExecStart=/bin/a\nRemainAfterExit=yes', 'other'],
  ['[Service]\nExecStart=/bin/a\nRemainAfterExit=no', 'server'],
  ['[Service]\nType=oneshot\nExecStart=/bin/a', 'job'],
  ['[Service]\nType=oneshot\nExecStart=/bin/a\nRemainAfterExit=yes', 'job'],
  ['[Service]\nType=oneshot\nExecStart=/bin/up\nExecStop=/bin/down', 'other'],
  ['[X-Container]\nImage=a\n[Service]\nType=oneshot\nExecStart=podman run a build x\nExecStop=podman rm a', 'job'],
  ['[Service]\nType=oneshot\nExecStart=/usr/bin/podman volume create --ignore a', 'resource'],
  ['[Timer]\nOnCalendar=daily', 'trigger'],
  ['[Mount]\nWhat=/dev/a', 'other'],
])('the role of %j is %s', (text, role) => expect(describeText(text).role).toBe(role))

it('lists the containers of all start commands', () => {
  const pre = 'ExecStartPre=+docker run --label io.containers.autoupdate=registry init:1'
  expect(describeText(`[Service]\n${pre}\nExecStart=-podman run \\\n --rm db@sha256:00`).containers).toEqual([
    { client: 'docker', image: 'init:1', hasDigest: false, isAutoUpdated: true, privileges: '+' },
    { client: 'podman', image: 'db@sha256:00', hasDigest: true, isAutoUpdated: false, privileges: '' },
  ])
})

it('the instances of a template share their options, but not their data, ports and container names', () => {
  const options = readOptionsOrEmpty('[Service]\nExecStart=docker run -v db-%i:/a -p 808%i:80 --name db-%i db:1\n')
  for (const instance of [1, 2, 1]) {
    expect(describeUnit({ name: `db@${instance}.service`, options })).toMatchObject({
      data: { keys: [`volume:db-${instance}`] },
      publishedPorts: [`808${instance}/tcp`],
      containerNames: [`db-${instance}`],
    })
  }
})

it('a text is described once', () => {
  const options = readOptionsOrEmpty('[Service]\nExecStart=/bin/web %i\n')
  expect(describeUnit({ name: 'web@1.service', options })).toBe(describeUnit({ name: 'web@2.service', options }))
})

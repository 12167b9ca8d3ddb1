import { expect, it } from 'vitest'
import { explainContainerError } from './container-errors.ts'

it.each([
  ['docker', 'Error response from daemon: manifest for web:2 not found', 'its image web:2 does not exist'],
  ['podman', 'Error: unknown flag: --retry', 'podman on this machine does not know one of its options'],
  ['docker', 'nginx: bind() failed: address already in use', 'it exited'],
  ['web', 'Error: no space left on device', 'it exited'],
])('containers: %s ends with "%s": %s', (program, line, text) => {
  const unit = `[Service]\nExecStart=/usr/bin/${program} run web:2\n`
  expect(
    explainContainerError({ unit: 'web.service', text: unit }, { kind: 'exited', text: 'it exited' }, [line]).text,
  ).toBe(text)
})

const quadlet = `[X-Container]
Image=docker.io/library/nginx
Volume=/srv/absent:/data
Volume=\${EMPTY}:/more
Network=front
UserNS=keep-id
PublishPort=80:80
Retry=3
Exec=serve no such file
[Service]
ExecStart=/usr/bin/podman run docker.io/library/nginx
`

it.each([
  ['statfs /srv/absent: no such file or directory', 3],
  ['host directory cannot be empty', 4],
  ['unable to find network with name or ID front: network not found', 5],
  ['keep-id is only supported in rootless mode', 6],
  ['crun: executable file `serve` not found in $PATH', 9],
  ['something new', 2],
])('containers: the reason is podman’s "%s", at line %i of the Quadlet section', (words, line) => {
  const reason = { kind: 'exited', text: '/usr/bin/podman exited with status 125: a guess', line: 'line 11' } as const
  expect(
    explainContainerError({ unit: 'web.service', text: quadlet }, reason, [`Error: ${words}`], {
      kind: 'exited',
      status: 125,
    }),
  ).toMatchObject({
    text: `podman: ${words}`,
    line: `line ${line}: ${quadlet.split('\n')[line - 1]}`,
  })
})

it.each([
  ['Error: cannot listen on the TCP port: listen tcp4 :80: bind: address already in use', 'line 7: PublishPort=80:80'],
  ['Error: unknown flag: --retry', 'line 8: Retry=3'],
])('containers: the known error "%s" cites %s', (error, line) => {
  expect(
    explainContainerError({ unit: 'web.service', text: quadlet }, { kind: 'exited', text: '' }, [error]).line,
  ).toBe(line)
})

it('containers: an error that the container printed is not taken for podman’s', () => {
  const reason = { kind: 'exited', text: '/usr/bin/podman exited with status 1' } as const
  expect(
    explainContainerError({ unit: 'web.service', text: quadlet }, reason, ['Error: no database'], {
      kind: 'exited',
      status: 1,
    }),
  ).toEqual(reason)
})

it.each([
  ['no secret with name or id "db": no such secret', 'db', 'line 4: Secret=db,type=env,target=PASSWORD'],
  [
    'running container create option: no secret with name or id "tls.key": no such secret',
    'tls.key',
    'line 3: Secret=tls.key',
  ],
  ['No secret with name or id db: no such secret', 'db', 'line 4: Secret=db,type=env,target=PASSWORD'],
])('containers: "%s" names the secret, its line, and the command that creates it', (error, name, line) => {
  const unit = `[X-Container]\nImage=db:1\nSecret=tls.key\nSecret=db,type=env,target=PASSWORD\n[Service]\nExecStart=/usr/bin/podman run db:1\n`
  expect(
    explainContainerError({ unit: 'db.service', text: unit }, { kind: 'exited', text: '' }, [`Error: ${error}`]),
  ).toMatchObject({
    text: `a secret that it needs is not on this machine: ${name}`,
    line,
    hint: expect.stringContaining(`"podman secret create ${name} FILE"`),
  })
})

it.each([
  ['no secret with name or id "pw": no such secret', 'fleetctl secret set shop/pw'],
  ['reading manifest 1 in a.io/db: unauthorized', 'fleetctl secret login --username USER shop/ a.io'],
])('the remedy for "%s" names the application of the unit', (error, command) => {
  const unit = { unit: 'db.service', text: '[Service]\nExecStart=podman run a.io/db\n', application: 'shop' }
  expect(explainContainerError(unit, { kind: 'exited', text: '' }, [`Error: ${error}`]).hint).toContain(command)
})

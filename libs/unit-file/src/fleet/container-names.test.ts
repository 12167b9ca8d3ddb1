import { expect, it } from 'vitest'
import { findFixedContainerNames } from './container-names.ts'
import { readOptionsOrEmpty } from './read-options.ts'

it.each([
  ['ExecStart=/usr/bin/podman run --name db --replace redis', ['db']],
  ['ExecStart=/usr/bin/docker run --name=db-%i redis --name other', ['db-1']],
  ['ExecStart=/usr/bin/podman run --name systemd-%N redis', []],
  ['ExecStart=/usr/bin/podman run --name %N redis', ['web@1']],
  ['ExecStart=/usr/bin/podman run --name systemd-%p_%i redis', []],
  ['ExecStart=/usr/bin/docker run --name $NAME redis', []],
  ['ExecStart=/usr/bin/nerdctl run --name db.a_1 redis', ['db.a_1']],
  ['ExecStart=/usr/bin/docker run --name my-%p redis', ['my-web']],
  ['ExecStart=/usr/bin/docker run -name db redis', ['db']],
  ['Type=notify\nExecStart=/usr/bin/podman run --name db redis', ['db']],
  ['Type=oneshot\nExecStart=/usr/bin/docker run --name job redis', []],
  ['Type=oneshot\nExecStart=/usr/bin/podman run --name job --replace redis', ['job']],
])('%j has the fixed container names %j', (lines, names) =>
  expect(findFixedContainerNames('web@1.service', readOptionsOrEmpty(`[Service]\n${lines}\n`))).toEqual(names),
)

import { expect, it } from 'vitest'
import { explainContainerError } from './container-errors.ts'

it.each([
  ['docker', 'Error response from daemon: manifest for web:2 not found', 'its image web:2 does not exist'],
  ['podman', 'Error: unknown flag: --retry', 'podman on this machine does not know one of its options'],
  ['docker', 'nginx: bind() failed: address already in use', 'it exited'],
  ['web', 'Error: no space left on device', 'it exited'],
])('containers: %s ends with "%s": %s', (program, line, text) => {
  const unit = `[Service]\nExecStart=/usr/bin/${program} run web:2\n`
  expect(explainContainerError('web.service', unit, { kind: 'exited', text: 'it exited' }, [line]).text).toBe(text)
})

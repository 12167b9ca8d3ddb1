import { serve } from '@cluster/http'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { it, vi } from 'vitest'

it('the example in the README runs and prints what the README says', async () => {
  const bodies: Record<string, string> = {
    'PUT /fleet/v1/units/hello.service/text': '{"kind":"created","warningKinds":[],"warnings":[]}',
    'GET /fleet/v1/units': '{"units":[{"name":"hello.service","desiredState":"launched","options":[]}]}',
    'GET /fleet/v1/units/hello.service/why':
      '{"unit":"hello.service","situation":"waiting","summary":[],"lines":["hello.service: no machine is there"],"machines":[]}',
  }
  await using listener = await serve(
    ({ method, target }) => {
      const body = bodies[`${method} ${target}`]
      return body === undefined ? { status: 201 } : { status: 200, body }
    },
    { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } },
  )
  vi.stubEnv('FLEETD', listener.url)
  await expectReadmeExample(import.meta.url)
  vi.unstubAllEnvs()
})

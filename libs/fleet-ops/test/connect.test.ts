/** Which cluster `connectFleetOps` chooses. apps/fleetctl/test/login.test.ts connects it with a login. */
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ConnectOptions, connectFleetOps } from '@cluster/fleet-ops'
import { expect, it, onTestFinished } from 'vitest'

const env = { HOME: '/nonexistent' }

/** A socket that answers every request with this status. */
async function listen(status: number): Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), 'fleet-ops-'))
  const server = createServer((_, response) => response.writeHead(status).end('{"applications":[]}'))
  onTestFinished(() => {
    server.close()
    rmSync(folder, { recursive: true })
  })
  await new Promise<void>((resolve) => server.listen(join(folder, 'socket'), resolve))
  return join(folder, 'socket')
}

async function listWith(options: ConnectOptions) {
  await using ops = await connectFleetOps({ env, ...options })
  return await ops.listApplications()
}

it('FLEETCTL_ENDPOINT is the default, and the option takes precedence', async () => {
  const variables = { ...env, FLEETCTL_ENDPOINT: `unix://${await listen(200)}` }
  expect(await listWith({ env: variables })).toEqual([])
  const refusing = listWith({ env: variables, endpoint: await listen(403) })
  await expect(refusing).rejects.toMatchObject({ code: 'fleet-ops/unauthorized' })
})

it('a cluster that is down fails the first call', () =>
  expect(listWith({ endpoint: '/nonexistent/socket' })).rejects.toMatchObject({ code: 'fleet-ops/unavailable' }))

it.each<[ConnectOptions, string]>([
  [{ endpoint: 'localhost' }, 'URL scheme'],
  [{ context: 'staging' }, 'no context "staging"'],
  [{ caFile: '/nonexistent/ca.crt' }, '/nonexistent/ca.crt'],
  [{ caFile: import.meta.filename }, import.meta.filename],
  [{ crlFile: 'a.crl' }, 'crlFile needs caFile'],
  [{ token: 'abc' }, 'token needs an https:// endpoint'],
  [{ endpoint: 'https://127.0.0.1:1', user: 'ann' }, 'user needs passwordFile'],
  [{ env: { ...env, FLEETCTL_CERT_FILE: '/nonexistent/a.crt' } }, '/nonexistent/a.crt'],
  // To ignore these would address another cluster than fleetctl does.
  [{ env: { ...env, FLEETCTL_TUNNEL: 'm1' } }, 'FLEETCTL_TUNNEL'],
  [{ env: { ...env, FLEETCTL_DRIVER: 'etcd' } }, 'FLEETCTL_DRIVER'],
])('refuses the settings %j', (options, text) =>
  expect(connectFleetOps({ env, ...options })).rejects.toMatchObject({
    code: 'fleet-ops/invalid-settings',
    message: expect.stringContaining(text),
  }),
)

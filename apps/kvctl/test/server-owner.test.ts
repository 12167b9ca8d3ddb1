/** kvctl passes on what the check of a loopback port's owner needs. `@cluster/kv-client` tests that check. */
import { expect, it, vi } from 'vitest'
import { run } from './run-kvctl.ts'

/** Replaces a client's factory, so that no test connects to a default port. */
function refuse(): never {
  throw new Error('no connection')
}

it('the v2 client checks the owner of the default endpoints', async () => {
  using create = vi.spyOn(await import('@cluster/kv-client/internal'), 'createV2Api').mockImplementation(refuse)
  await run(['ls'])
  expect(create.mock.lastCall).toMatchObject([{ usesLocalStore: true }])
})

it.each([
  ['the default endpoint', []],
  ['a named endpoint that gets a password', ['--endpoints=127.0.0.1:1', '--user=ann:secret']],
])('the v3 client refuses another user at %s', async (_, flags) => {
  using create = vi.spyOn(await import('@cluster/grpc'), 'createGrpcClient').mockImplementation(refuse)
  await run(['v3', ...flags, 'get', 'a'], { program: 'kvctl' })
  expect(create.mock.lastCall?.[0].serverOwners?.allows(54_321)).toBe(false)
})

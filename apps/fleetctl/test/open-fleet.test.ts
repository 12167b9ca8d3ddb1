import { fileURLToPath } from 'node:url'
import { expect, it, vi } from 'vitest'
import { openFleetClient } from '../src/open-fleet.ts'
import { createComputer, fleetctlWith } from './run-fleetctl.ts'

const run = (...argv: readonly string[]) =>
  fleetctlWith({ ...createComputer(), openFleet: openFleetClient }, argv, { passTime: async () => undefined })

it('--driver=etcd checks the owner of the default endpoint', async () => {
  using connect = vi.spyOn(await import('@cluster/kv-client'), 'connectEtcd').mockImplementation(() => {
    throw new Error('no connection')
  })
  await run('--driver=etcd', 'list-units')
  expect(connect.mock.lastCall).toMatchObject([{ usesLocalStore: true }])
})

it('a TLS file that is damaged is named', async () => {
  const damaged = fileURLToPath(import.meta.url)
  expect((await run('--endpoint=https://127.0.0.1:1', `--ca-file=${damaged}`, 'list-units')).stderr).toContain(damaged)
})

it('a password is not sent without TLS', async () => {
  const { stderr } = await run('--endpoint=http://127.0.0.1:1', '--user=ann', 'list-units')
  expect(stderr).toContain('a password is sent only over https://')
})

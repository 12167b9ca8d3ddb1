/** Flags as they were typed for fleet before 1.0, when fleetctl talked to etcd by default. */
import { serve } from '@cluster/http'
import { expect, it } from 'vitest'
import { parseTunnel } from '../src/machines/ssh.ts'
import { openFleetClient } from '../src/open-fleet.ts'
import { createComputer, fleetctlWith } from './run-fleetctl.ts'

const run = (line: string) =>
  fleetctlWith({ ...createComputer(), openFleet: openFleetClient }, line.split(' '), {
    passTime: async () => undefined,
  })

const listen = { kind: 'tcp', host: '127.0.0.1', port: 0 } as const

it('--debug shows each request and its result, without the credentials of the URL', async () => {
  await using fleetd = await serve(() => ({ status: 200, body: '{}' }), { listen })
  const { stderr } = await run(`--debug --endpoint=${fleetd.url.replace('//', '//ann:canary@')} list-unit-files`)
  expect(stderr).toContain(`DEBUG fleetctl: GET ${fleetd.url}/fleet/v1/units\n`)
  expect(stderr).toContain(`DEBUG fleetctl: GET ${fleetd.url}/fleet/v1/units 200 (`)
  expect(stderr).not.toContain('canary')
  expect((await run('--debug --endpoint=unix:///nonexistent list-units')).stderr).toMatch(
    /DEBUG .* failed: .*does not exist/,
  )
})

it.each(['list-units', 'list-machines', 'status', 'engine', 'auth list'])(
  '%s at the address of a store names --driver=etcd',
  async (command) => {
    await using store = await serve(() => ({ status: 404, body: '404 page not found\n' }), { listen })
    expect(await run(`--endpoint=${store.url} ${command}`)).toMatchObject({
      exit: 1,
      stderr: expect.stringContaining('looks like the store, not fleetd: add --driver=etcd'),
    })
  },
)

// TCP refuses a multicast address at once, so nothing is contacted.
it.each([
  ['--endpoint=http://224.0.0.1:4001', 'add --driver=etcd'],
  ['--endpoint=https://224.0.0.1:2379', 'add --driver=etcd'],
  ['--endpoint=http://224.0.0.1:2381', 'needs https:// and a token: use "fleetctl login"'],
  ['--driver=etcd --request-timeout=0.1 --endpoint=http://224.0.0.1:49153', 'leave out --driver=etcd'],
])('%s is recognised by its port: %s', async (flags, hint) => {
  expect((await run(`${flags} list-units`)).stderr).toContain(hint)
})

it.each([
  ['http://far.example.org', { address: 'far.example.org', port: 22 }],
  ['https://10.0.0.1:4001/', { address: '10.0.0.1', port: 22 }],
  ['ssh://ann@far:2022/', { user: 'ann', address: 'far', port: 2022 }],
  ['http://[fd00::1]:49153/fleet/v1', { address: 'fd00::1', port: 22 }],
])('--tunnel=%s takes the host of the URL', (tunnel, expected) => expect(parseTunnel(tunnel)).toEqual(expected))

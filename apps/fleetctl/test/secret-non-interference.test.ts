/** Two clusters that differ only in a secret must look alike. The routes come from the route table, the keys from the store. */

import { createKeyspace, type FleetOptions } from '@cluster/fleet'
import { type Route, type RouteName, routes } from '@cluster/fleet-api'
import { createTestCluster, testMachineId } from '@cluster/testing/internal'
import { createApiRequest, readApiResponse } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'
import { fleetctlIn, worldAround } from './world.ts'

const keyspace = createKeyspace()
const short = 'AXOA4aQ7mK2pLw9ZrT5vN'
const long = Array.from({ length: 1000 }, (_, at) => `t${at}x`).join('')
/** What an attacker makes the units log: pieces of both passwords. */
const guesses = [short, long].map((value) => `…${value.slice(0, 9)} ${value.slice(-9)}… ${value.slice(1, 20)}`).join()

const unit = (lines: string): string =>
  `[Service]\nExecStart=/bin/serve\nRestart=no\n[X-Fleet]\nMinReadySec=1\nRecover=no\n${lines}\n`
const group = { name: 'db.service', text: unit('Secret=pw'), targetState: 'launched', source: 'db.service' }
const bodies: Readonly<Record<string, unknown>> = {
  planApplication: { revision: { groups: [group], sources: [] } },
  whatIf: { lose: [testMachineId(1)] },
  planRebalance: { maxMoves: 5 },
  findMissingBlobs: { blobs: [] },
} satisfies Partial<Record<RouteName, unknown>>

const queries: Readonly<Record<string, string>> = { streamLogs: 'unit=db.service', exec: 'command=["sh"]' }

/** All that a cluster shows, after its units have printed the password and the guesses in every way. */
async function observe(password: string): Promise<Readonly<Record<string, string>>> {
  const printed = [guesses, `base64 ${btoa(password)}`, `${'<'.repeat(90)}${password}${'>'.repeat(150)}`]
  const shown: Record<string, string> = {}
  const show = (where: string, what: unknown): void => {
    shown[where] = `${shown[where] ?? ''}${typeof what === 'string' ? what : JSON.stringify(what)}\n`
  }
  const ports: Pick<FleetOptions, 'audit'> = { audit: (entry) => show('audit', entry) }
  const logOf = (unit: string) =>
    unit === 'blog.service'
      ? [{ timeMs: 1, message: `${guesses} ${short} ${long}` }]
      : printed.map((message) => ({ timeMs: 1, message, program: password }))
  await using cluster = await createTestCluster({ machines: [{ ports }, { ports }], logOf })
  const world = worldAround(cluster)
  const type = async (line: string, stdin = '') => show(line, await fleetctlIn(world, line.split(' '), { stdin }))
  const isCiphertext = (key: string): boolean =>
    [`${keyspace.data}/secrets/`, `${keyspace.allGrants}/`].some((start) => key.startsWith(start))

  const { id, systemd, failCheck, fleet } = cluster.machine(1)
  world.files.set('shop/db.service', unit(`Secret=pw env\nMachineID=${id}`))
  world.files.set(
    'shop/web.service',
    unit(`Secret=env\nMachineID=${id}\nHealthCheck=exec /bin/check\nHealthIntervalSec=1`),
  )
  world.files.set('blog/blog.service', unit(`MachineID=${id}`))
  await type('secret init')
  await type('secret set --yes shop/pw', password)
  await type('secret set --yes shop/env', `A=1\nTOKEN=${password}\n`)
  for (const line of ['diff shop/', 'apply --yes shop/', 'apply --yes blog/']) await type(line)
  for (const line of printed) {
    systemd.say('db.service', line)
    failCheck('web.service', line)
    await cluster.clock.advance(4000)
  }
  systemd.crash('db.service')
  await cluster.clock.advance(3000)

  const blobs = (await cluster.store.range(keyspace.blobs)).entries.map(({ key }) => key.slice(-64))
  const names = ['shop', 'db.service', 'web.service', 'blog.service', id, ...blobs]
  for (const [route, { method, path, right, reply }] of Object.entries<Route>(routes)) {
    const isGet = method === 'GET' || method === 'ANY'
    if (right !== 'read' && !isGet) continue
    const statuses: number[] = []
    for (const target of new Set(names.map((name) => path.replace('{name}', name)))) {
      const request = createApiRequest(
        isGet ? 'GET' : method,
        `${target}?${queries[route] ?? 'details=true'}`,
        isGet ? undefined : (bodies[route] ?? {}),
      )
      const end = new AbortController()
      // The clock stands still during a request, so that the time of a lazy import does not show in the replies.
      const response = readApiResponse(await fleet().api({ ...request, signal: end.signal }))
      if (reply === 'text/event-stream') await cluster.clock.advance(1000).then(() => end.abort())
      const { status, headers, text } = await response
      show(target, `${status} ${JSON.stringify(headers)} ${text}`)
      statuses.push(status)
    }
    expect(new Set(statuses), `${route} needs a valid name or body in this test`).not.toEqual(new Set([400]))
  }
  for (const { key, value } of (await cluster.store.range('/')).entries) show(key, isCiphertext(key) ? '' : value)
  for (const { log } of cluster.machines) show('log', log)
  return shown
}

it('no read route, log or key in the store depends on the value or the length of a secret, but its ciphertext', async () => {
  const [one, other] = [await observe(short), await observe(long)]
  for (const where of ['units/db.service/log', 'logs', 'state/db.service', 'state/web.service', 'events', 'watch'])
    expect(one[`/fleet/v1/${where}`], where).toContain('[secret]')
  expect(one['/fleet/v1/units/blog.service/log']).toContain(short)
  expect(other).toEqual(one)
})

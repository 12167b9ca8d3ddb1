import { createStreamCluster } from '@cluster/testing/support/stream-cluster'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { runFleetctl } from './run-fleetctl.ts'
import { fleetctlIn, worldAround } from './world.ts'

let cluster: Awaited<ReturnType<typeof createStreamCluster>>
beforeAll(async () => {
  cluster = await createStreamCluster()
  await cluster.startOn(1, 'web@0.service')
  await cluster.startOn(1, 'web@1.service')
  // The first instance stays launched, so the choice among the instances must go by their status.
  cluster.machine(1).systemd.crash('web@0.service', { kind: 'exited', status: 1 })
  await cluster.clock.advance(1000)
})
afterAll(() => cluster[Symbol.asyncDispose]())

it.each([
  ['exec web@1 -- cat', ''],
  ['run web@ cat --help', 'Using web@1.service\n'],
])('%s passes stdin, stdout and the exit code', async (line, stderr) => {
  const outcome = await fleetctlIn(worldAround(cluster), line.split(' '), { stdin: 'text' })
  expect(outcome).toMatchObject({ exit: 3, stdout: 'text', stderr })
})

it.each([
  [[], { name: 'xterm', rows: 24, columns: 80 }],
  [['-T'], undefined],
])('exec %j on a terminal starts a shell, and passes SIGINT on', async (flags, terminal) => {
  const interruption = new AbortController()
  const options = { clock: cluster.clock, interruption, isTerminal: true, env: { TERM: 'xterm' } }
  const outcome = runFleetctl(worldAround(cluster), ['exec', ...flags, 'web@1'], options)
  await expect.poll(() => [...cluster.sessions[1].running]).toMatchObject([{ command: ['sh'], mode: 'exec', terminal }])
  interruption.abort()
  expect(await outcome).toMatchObject({ exit: 130, stderr: 'SIGINT\n' })
})

it.each([
  ['run web@1', 2, 'To start a unit, use "fleetctl start"'],
  ['exec', 2, 'Give a unit'],
  ['exec nosuch ls', 255, 'does not exist'],
])('%s is refused', async (line, exit, message) => {
  const outcome = await fleetctlIn(worldAround(cluster), line.split(' '))
  expect(outcome).toMatchObject({ exit, stderr: expect.stringContaining(message) })
})

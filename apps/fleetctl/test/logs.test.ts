import { createStreamCluster } from '@cluster/testing/support/stream-cluster'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { fleetctlIn, worldAround } from './world.ts'

let cluster: Awaited<ReturnType<typeof createStreamCluster>>
beforeAll(async () => {
  cluster = await createStreamCluster()
  for (const index of [1, 2] as const) await cluster.startOn(index, `web@${index}.service`)
  const nowMs = cluster.clock.nowMs()
  cluster.say(1, 'web@1.service', '\u001b[32mstarted\u001b[0m \u001b[2J', {
    timeMs: nowMs - 7_200_000,
    program: 'a\nb',
  })
  cluster.say(2, 'web@2.service', 'Timeout', { timeMs: nowMs - 2000, priority: 3 })
  cluster.say(1, 'web@1.service', 'done', { timeMs: nowMs - 1000 })
  await cluster.wait(cluster.client.deleteUnit('web@2.service'))
  await cluster.settle()
})
afterAll(() => cluster[Symbol.asyncDispose]())

const logs = (...args: string[]) =>
  fleetctlIn(worldAround(cluster), ['logs', ...args], { startMs: cluster.clock.nowMs() })

it.each([
  ['web@', 'web@1.service | started <U+001B>[2J\nweb@2.service | Timeout\nweb@1.service | done\n'],
  ['-n 1 web*', 'web@1.service | done\n'],
  ['--since 1h web@1', 'done\n'],
  ['--until 1h -n all web@1', 'started <U+001B>[2J\n'],
  ['--grep timeout web@', 'web@2.service | Timeout\n'],
  ['-p err web@', 'web@2.service | Timeout\n'],
  ['web@2', 'Timeout\n'],
])('logs %s prints the selected lines, without colours and control characters', async (args, stdout) => {
  expect(await logs('--output=cat', ...args.split(' '))).toMatchObject({ exit: 0, stdout, stderr: '' })
})

it('prints one line for each entry, in JSON with its unit and machine', async () => {
  expect((await logs('web@1')).stdout.split('\n')).toHaveLength(3)
  const [first = ''] = (await logs('--json', '-n2', 'web@')).stdout.split('\n')
  expect(JSON.parse(first)).toMatchObject({ _SYSTEMD_UNIT: 'web@2.service', _MACHINE_ID: cluster.machine(2).id })
})

it.each([
  ['--since soon web@', 2, '--since is "soon"'],
  ['-p loud web@', 2, '--priority is "loud"'],
  ['-f --until 1h web@', 2, 'not both'],
  ['--sudo --grep a web@1', 2, 'without --sudo'],
  ['nosuch', 1, 'Unit nosuch.service does not exist'],
])('logs %s is refused', async (args, exit, message) => {
  expect(await logs(...args.split(' '))).toMatchObject({ exit, stdout: '', stderr: expect.stringContaining(message) })
})

it('fails if the lines of a machine are missing', async () => {
  const world = worldAround(cluster, {
    ...cluster.client,
    async *streamLogs() {
      yield { kind: 'gap', machineId: cluster.machine(1).id, message: 'it is not up' }
    },
  })
  const { exit, stderr } = await fleetctlIn(world, ['logs', 'web@1'])
  expect([exit, stderr]).toEqual([1, expect.stringMatching(/^Lines of .* are missing: it is not up\n$/)])
})

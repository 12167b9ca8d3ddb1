/** Programs on the machines of a cluster made with tokens use its store without flags, within their machine's rights. */
import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'

const [member, agent] = ['m1', 'm2']
const blocks = readMarkedBlocks('operating.md')
let cluster: GuideLab
beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 1, agents: 1 })
})
afterAll(() => cluster[Symbol.asyncDispose]())

const output = (machine: string, command: string): Promise<string> => cluster.sh(machine, `${command} 2>&1 || :`)
const eventually = (machine: string, command: string, pattern: RegExp): Promise<string> =>
  until(() => output(machine, command), {
    what: `${command} prints ${pattern}`,
    timeoutMs: 60_000,
    everyMs: 500,
    is: (text) => pattern.test(text),
  })

it('a sidekick announces itself from a member and from an agent, and removes its key when it stops', async () => {
  await cluster.type(member, 'sidekick:start', blocks)
  for (const machine of [member, agent])
    await eventually(machine, 'etcdctl ls --sort /services/web', /node1\n.*node2\n/)
  await cluster.sh(member, 'fleetctl stop announce.service')
  await eventually(agent, 'etcdctl ls /services/web', /^$/)
})

it('an agent watches a key that a member sets, and checks the health of the members', async () => {
  const index = /Modified-Index: (\d+)/.exec(await cluster.sh(agent, 'etcdctl -o extended set /services/x 1'))?.[1]
  const watched = cluster.sh(agent, `etcdctl watch --after-index ${index} /services/x`)
  await cluster.sh(member, 'etcdctl set /services/x 2')
  expect(await watched).toBe('2\n')
  expect(await cluster.sh(agent, 'etcdctl cluster-health')).toContain('cluster is healthy')
})

it('an agent is refused other keys, with a remedy that works, and other users are refused all keys', async () => {
  await cluster.sh(member, 'etcdctl set /ddapikey secret')
  for (const command of ['get /ddapikey', 'set /app/x 1']) {
    expect(await output(agent, `etcdctl ${command}`)).toContain('agent_shared_prefixes')
  }
  expect(await output(agent, 'etcdctl set /_coreos.com/fleet/job/a.service/target-state launched')).toContain('110')
  expect(await output(agent, 'runuser -u nobody -- etcdctl get /services/x')).toContain('group fleet')
  await cluster.type(member, 'sidekick:share', blocks)
  await eventually(agent, 'etcdctl get /ddapikey', /^secret\n$/)
  expect(await cluster.sh(agent, 'etcdctl set /app/x 1')).toBe('1\n')
})

it('flanneld.service gets a subnet on a member and on an agent without settings', async () => {
  await cluster.sh(
    member,
    `etcdctl set /coreos.com/network/config '{"Network":"10.1.0.0/16","Backend":{"Type":"vxlan"}}'`,
  )
  for (const machine of [member, agent]) {
    expect(await cluster.sh(machine, 'systemctl start flanneld; cat /run/flannel/subnet.env')).toContain(
      'FLANNEL_SUBNET=10.1.',
    )
  }
})

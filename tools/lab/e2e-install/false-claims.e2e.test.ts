/** A thief with an agent's certificate lies about that machine's address, ports and labels. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'
import { typeRemedy, untilProblems } from './remedy.ts'

const [member, agent] = ['m1', 'm2']
const edge = readFileSync(new URL('../../../examples/edge/edge.service', import.meta.url), 'utf8')
const trust = '/var/lib/fleet/trust'
const kvctl = `kvctl --endpoints https://172.30.0.11:2379 --ca-file ${trust}/ca.crt --cert-file ${trust}/machine.crt --key-file ${trust}/machine.key`

let cluster: GuideLab
let id: string

const forge = (key: string, value: object) =>
  cluster.sh(agent, `${kvctl} set --ttl 300 /_coreos.com/fleet/${key} '${JSON.stringify(value)}'`)
const claim = (PublicIP: string, HostName = 'thief') =>
  forge(`machines/${id}/object`, { ID: id, PublicIP, HostName, Metadata: { edge: 'true' } })

async function instancesOf(name: string): Promise<readonly { readonly label: string; readonly addresses: string[] }[]> {
  const names = JSON.parse(await cluster.sh(member, 'fleetctl names --output json'))
  return names.find((one: { name: string }) => one.name === `${name}.cluster.internal`)?.instances ?? []
}
const thiefInWeb = async () => (await instancesOf('web')).find(({ label }) => label === 'thief')

beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 1, agents: 1 })
  const unit = '[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nGlobal=true\nHealthCheck=none'
  await cluster.sh(
    member,
    `echo '${unit}\nPort=http:8080 admin:auto' > web.service
    echo '${unit}\nPort=http:80\n${/^Machine.*/m.exec(edge)?.[0]}' > edge.service
    fleetctl machine label --yes node1 edge=true; fleetctl start web.service edge.service`,
  )
  id = (await cluster.sh(agent, 'systemctl kill -s STOP fleetd; cat /etc/machine-id')).trim()
  await claim('127.0.0.1', 'node2')
  const state = JSON.parse(await cluster.sh(member, `kvctl get /_coreos.com/fleet/states/web.service/${id}`))
  const forged = { ...state, report: { ...state.report, ports: { http: 3333, admin: 22 } } }
  for (const name of ['edge', 'web']) await forge(`states/${name}.service/${id}`, forged)
  // The new host name shows that the leader has seen all of it.
  await claim('127.0.0.1')
  await until(thiefInWeb, { what: 'the new host name in the name', is: (found) => found !== undefined })
})
afterAll(() => cluster?.[Symbol.asyncDispose]())

it('a name has the address of the certificate and the port of the unit, whatever the agent reports', async () => {
  expect(await thiefInWeb()).toMatchObject({ addresses: ['172.30.0.12'], ports: [{ name: 'http', port: 8080 }] })
})

it.each([
  'set /_coreos.com/fleet/job/web.service/target-state inactive',
  'set /_coreos.com/fleet/lease/engine-leader thief',
  'set /_coreos.com/fleet/machines/other/object {}',
  'rm --recursive /_coreos.com/fleet/job',
  'ls --recursive /_coreos.com/fleet-authority',
  'get /_coreos.com/fleet-data/secret-key',
])('the store refuses the thief "%s"', async (command) => {
  expect(await cluster.sh(agent, `! ${kvctl} ${command} 2>&1`)).toContain('110')
})

it('the thief finds no key on the agent but its own', async () => {
  const found = await cluster.sh(
    agent,
    "grep -rl 'PRIVATE KEY' /etc/fleet /var/lib/fleet /run/fleet /run/cluster -D skip",
  )
  expect(found.trim()).toBe(`${trust}/machine.key`)
})

it('an agent that claims the label of examples/edge does not enter its name', async () => {
  expect((await instancesOf('edge')).map(({ label }) => label)).toEqual(['node1'])
})

it('status reports the address, and its remedies confirm it or revoke the machine', async () => {
  expect(await cluster.sh(member, 'fleetctl status || true')).toContain('reports the address 127.0.0.1')
  const untilSolved = () =>
    untilProblems(cluster, member, 'no mismatch', (all) => all.every(({ kind }) => kind !== 'address-mismatch'))

  await claim('192.0.2.7')
  await typeRemedy(cluster, 'address-mismatch', member)
  await until(thiefInWeb, { what: 'the confirmed address', is: (found) => found?.addresses[0] === '192.0.2.7' })
  await untilSolved()

  await claim('169.254.169.254')
  await typeRemedy(cluster, 'address-mismatch', member)
  await untilSolved()
  expect(await cluster.sh(member, 'fleetctl list-machines --full')).not.toContain(id)
})

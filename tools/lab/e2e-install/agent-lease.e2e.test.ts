/** flanneld on an agent, with the machine's certificate: the store records which machine a lease belongs to. */
import { expect, it } from 'vitest'
import { openPackagedCluster } from './guide.ts'

it('flanneld on an agent keeps its own lease, and leaves one of another machine at its address', async () => {
  await using cluster = await openPackagedCluster({ members: 1, agents: 1 })
  const { sh } = cluster
  const restart = async (machine: string): Promise<string> => {
    const printed = await sh(machine, 'timeout 90 systemctl restart flanneld; cat /run/flannel/subnet.env')
    return /FLANNEL_SUBNET=(\d+\.\d+\.\d+)\./.exec(printed)?.[1] ?? ''
  }
  const keyOf = (subnet: string): string => `/coreos.com/network/subnets/${subnet}.0-24`
  const ownerOf = async (subnet: string) => JSON.parse(await sh('m1', `kvctl get ${keyOf(subnet)}`)).MachineID
  const agent = (await sh('m2', 'cat /etc/machine-id')).trim()

  await sh('m1', `kvctl set /coreos.com/network/config '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}'`)
  await restart('m1')
  const first = await restart('m2')
  expect([await restart('m2'), await ownerOf(first)]).toEqual([first, agent])
  await expect.poll(() => sh('m1', 'ip route'), { timeout: 30_000 }).toContain(`${first}.0/24`)

  // As if the machine had been installed again, with a new ID.
  await sh('m2', 'systemctl stop flanneld')
  await sh('m1', `kvctl set --ttl 3600 ${keyOf(first)} '{"PublicIP":"172.30.0.12","MachineID":"predecessor"}'`)
  const second = await restart('m2')
  expect(second).not.toBe(first)
  expect([await ownerOf(first), await ownerOf(second)]).toEqual(['predecessor', agent])
}, 600_000)

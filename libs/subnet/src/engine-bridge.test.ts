import { expect, it } from 'vitest'
import { findBridgeOutsideSubnet } from './engine-bridge.ts'
import { toIp4 } from './ip-net.ts'

const subnet = { ip: toIp4(0x0a010500), length: 24 }

it.each<[string, Readonly<Record<string, string>>, string | undefined]>([
  [
    'docker with its default network',
    { docker0: '172.17.0.1/16', 'flannel.1': '10.1.5.0/32' },
    'systemctl restart docker',
  ],
  ['docker in a former subnet', { docker0: '10.1.6.1/24' }, 'systemctl restart docker'],
  ['podman with its default network', { podman0: '10.88.0.1/16' }, 'flanneld podman-opts'],
  ['docker in the subnet, beside podman', { docker0: '10.1.5.1/24', podman0: '10.88.0.1/16' }, undefined],
  [
    'docker beside another bridge that has the subnet',
    { docker0: '172.17.0.1/16', overlay0: '10.1.5.1/24' },
    undefined,
  ],
  ['a bridge of no engine', { virbr0: '192.168.122.1/24' }, undefined],
  ['only an IPv6 address', { docker0: 'fe80::1/64' }, undefined],
])('a bridge outside the subnet: %s', (_, addresses, remedy) => {
  const bridges = Object.entries(addresses).map(([device, address]) => ({ device, address }))
  expect(findBridgeOutsideSubnet(subnet, bridges)?.remedy).toEqual(remedy && expect.stringContaining(remedy))
})

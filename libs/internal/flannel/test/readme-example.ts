import { createFlannel } from '@cluster/flannel'
import { emptyNetworkState } from '@cluster/net-state'
import { createModelKv } from '@cluster/testing'
import { createModelKernel } from '@cluster/testing/model-kernel'

// Store and kernel in memory, so that this runs anywhere.
const kv = createModelKv()
const eth0 = { name: 'eth0', kind: '', mtu: 1500, up: true }
const kernel = createModelKernel({ initial: { ...emptyNetworkState, links: [eth0] } })
const findExternal = async () => ({ device: 'eth0', mtu: 1500, interfaceAddress: '10.78.0.11', publicIp: '10.78.0.11' })
await kv.put('/coreos.com/network/config', '{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan"}}')

const flannel = createFlannel({ kv, kernel, findExternal })
const stop = new AbortController()
const running = flannel.run(stop.signal)
await flannel.ready(stop.signal)
const { phase, network, device, mtu } = flannel.status()
console.log(phase, network, device, mtu)

stop.abort()
console.log(await running)
await kv.close()

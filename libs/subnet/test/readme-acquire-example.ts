import { openStore } from '@cluster/kv-server'
import { acquireSubnet, listSubnets } from '@cluster/subnet'

const kv = await openStore({ dir: 'subnets' })
const network = '10.5.0.0/16'

// Each host calls this with its own address. All hosts may do so at the same time.
const a = await acquireSubnet(kv, { network, publicIp: '192.0.2.1' })
const b = await acquireSubnet(kv, { network, publicIp: '192.0.2.2' })
console.log('different:', a.subnet !== b.subnet) // such as '10.5.34.0/24' and '10.5.71.0/24'

// close() stops the renewals. The lease stays in the store, so the host gets it again after a restart.
await a.close()
const restarted = await acquireSubnet(kv, { network, publicIp: '192.0.2.1' })
console.log('same after a restart:', restarted.subnet === a.subnet)

// release() frees the subnet for other hosts.
await b.release()
for (const { subnet, publicIp } of await listSubnets(kv)) console.log(publicIp, 'has it:', subnet === a.subnet)

await restarted.close()
await kv.close()

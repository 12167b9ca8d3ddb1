import { once } from 'node:events'
import { openStore } from '@cluster/kv-server'
import { acquireSubnet, isSubnetError } from '@cluster/subnet'

const kv = await openStore({ dir: 'small-network' })
const options = { network: '10.6.0.0/24', subnetLength: 26, ttlSeconds: 60 }

const leases = []
try {
  for (let host = 1; host <= 5; host++)
    leases.push(await acquireSubnet(kv, { ...options, publicIp: `192.0.2.${host}` }))
} catch (error) {
  if (!isSubnetError(error)) throw error
  console.log(
    error.code,
    'after',
    leases
      .map(({ subnet }) => subnet)
      .sort()
      .join(' '),
  )
}

// An operator gives each subnet to another host.
for (const lease of leases) {
  await kv.put(lease.key, '{"PublicIP":"192.0.2.99"}')
  if (!lease.signal.aborted) await once(lease.signal, 'abort')
}
const reason = leases[0]?.signal.reason
if (isSubnetError(reason)) console.log(reason.code)
await kv.close()

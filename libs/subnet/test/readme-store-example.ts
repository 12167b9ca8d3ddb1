import {
  beginAllocation,
  continueAllocation,
  encodeLeaseAttributes,
  isAllocationFinished,
  parseIp4,
  parseNetworkConfig,
  readLease,
  renderSubnetEnv,
} from '@cluster/subnet'

const reading = parseNetworkConfig('{"Network": "10.5.0.0/16", "SubnetMax": "10.5.3.0", "Backend": {"Type": "vxlan"}}')
const publicIp = parseIp4('192.0.2.7')
if (!reading.ok || publicIp === undefined) throw new Error('bad configuration')
const { config } = reading.value

// A store in memory, with the lease of another machine. A real store must check the condition of each write.
const store = new Map([['10.5.1.0-24', '{"PublicIP":"192.0.2.9","BackendType":"host-gw"}']])
const own = { publicIp, backendType: 'vxlan', backendData: { VNI: 1, VtepMAC: '0a:58:0a:05:02:00' } }

const random = { next: () => 0.9 } // in a daemon: { next: Math.random }
let allocation = beginAllocation({ config, publicIp })
while (!isAllocationFinished(allocation)) {
  const { step } = allocation
  console.log('reason' in step ? `${step.kind} (${step.reason})` : step.kind)
  if (step.kind === 'list') {
    const readings = [...store].map(([key, value]) => readLease({ key, value, ttlSeconds: 86_400 }))
    const leases = readings.flatMap((one) => (one.kind === 'lease' ? [one.lease] : []))
    allocation = continueAllocation(allocation, { kind: 'listed', listing: { leases } }, random)
    continue
  }
  if (step.kind === 'create') store.set(step.key, encodeLeaseAttributes(own))
  allocation = continueAllocation(allocation, { kind: 'done' }, random)
}

const { step } = allocation
if (step.kind === 'failed') throw new Error(`${step.code}: ${step.message}`)
console.log(step.how, step.key, store.get(step.key))
console.log(renderSubnetEnv({ network: config.network, subnet: step.subnet.v4, mtu: 1450, ipMasq: true }).trimEnd())

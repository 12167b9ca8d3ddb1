import { fuzz } from '@cluster/testing/support/fuzz'
import { expect } from 'vitest'
import { encodeLeaseAttributes, readLease, renderSubnetEnv } from '../../src/index.ts'
import { parseSubnetKey, subnetKey } from '../../src/lease.ts'
import { parseSubnetEnv } from '../../src/subnet-env.ts'

const lease = (key: string, value: string): string => `${key}\n${value}`

/** Whether a value has a number that JSON can read but not write: `1e999` is written as `null`, and `-0` as `0`. */
function hasUnwritableNumber(value: unknown): boolean {
  if (typeof value === 'number') return !Number.isFinite(value) || Object.is(value, -0)
  return typeof value === 'object' && value !== null && Object.values(value).some(hasUnwritableNumber)
}

/** A line with the key, then the value; a subnet file is read as one, too. */
fuzz(import.meta.url, {
  examples: [
    lease(
      '10.5.34.0-24',
      '{"PublicIP":"192.0.2.7","PublicIPv6":null,"BackendType":"vxlan","BackendData":{"VNI":1,"VtepMAC":"fe:01:02:03:04:05"}}',
    ),
    lease(
      '10.5.34.0-24&fd00:0:0:1::-64',
      '{"PublicIP":"192.0.2.7","PublicIPv6":"2001:db8::7","BackendType":"host-gw"}',
    ),
    'FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.34.1/24\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=true\n',
  ],
  words: ['"', '{', '}', ':', '-', '&', '::', '-0', '-33', '0.0.0.0', '\\u0000', 'null', '\n', 'FLANNEL_', '\xff'],
  check: (text) => {
    const end = text.indexOf('\n')
    const [key, value] = [text.slice(0, Math.max(0, end)), text.slice(end + 1)]
    const file = parseSubnetEnv(text)
    if (file.ok) expect(parseSubnetEnv(renderSubnetEnv(file.value))).toEqual(file)
    const reading = readLease({ key, value })
    if (reading.kind === 'junk') return `${reading.fault} ${file.ok}`
    const subnet = reading.kind === 'lease' ? reading.lease.subnet : reading.subnet
    expect(parseSubnetKey(subnetKey(subnet))).toEqual(subnet)
    if (reading.kind === 'blocked') return reading.fault
    const { backendData, backendV6Data } = reading.lease.attributes
    if (hasUnwritableNumber([backendData, backendV6Data])) return 'lease with an unwritable number'
    const written = readLease({ key, value: encodeLeaseAttributes(reading.lease.attributes) })
    expect(written).toEqual(reading)
    return `lease ${reading.lease.attributes.backendType}`
  },
})

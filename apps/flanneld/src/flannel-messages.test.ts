import { expect, it } from 'vitest'
import { formatSecondsAsGoDuration, upstreamLogMessages } from './flannel-messages.ts'

it("uses the original flanneld's wording for the events that it also logs", () => {
  const { configFound, subnetFileWritten, leaseRenews } = upstreamLogMessages('/run/flannel/subnet.env')
  expect(configFound({ backend: 'vxlan' })).toBe('Found network config - Backend type: vxlan')
  expect(subnetFileWritten({ subnet: '10.5.34.0/24', mtu: 1450 })).toBe('Wrote subnet file to /run/flannel/subnet.env')
  expect(leaseRenews({ inSeconds: 82_799 })).toBe('Waiting for 22h59m59s to renew lease')
})

it.each([
  [-1, '0s'],
  [59.9, '59s'],
  [60, '1m0s'],
  [3600, '1h0m0s'],
])('%d seconds are %s', (seconds, text) => expect(formatSecondsAsGoDuration(seconds)).toBe(text))

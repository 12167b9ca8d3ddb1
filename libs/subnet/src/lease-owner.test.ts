import { expect, it } from 'vitest'
import { isLeasableSubnetKey } from './lease-owner.ts'

const dualStack = JSON.stringify({ Network: '10.1.0.0/16', EnableIPv6: true, IPv6Network: 'fd00::/48' })

it.each([
  ['10.1.2.0-24&fd00:0:0:2::-64', true],
  ['10.1.2.0-23&fd00:0:0:2::-64', false],
  ['10.1.2.0-24&fd00:0:0:2::-63', false],
  ['0.0.0.0-0&fd00:0:0:2::-64', true],
  ['0.0.0.0-0&fd00::-48', false],
  ['10.1.2.0-24&FD00:0:0:2::-64', false],
])('a lease is for one subnet of each address family: %s, %s', (key, isLeasable) =>
  expect(isLeasableSubnetKey(key, dualStack)).toBe(isLeasable),
)

import { fuzz } from '@cluster/testing/support/fuzz'
import { expect } from 'vitest'
import { parseNetworkConfig } from '../../src/index.ts'

fuzz(import.meta.url, {
  examples: [
    '{"Network":"10.5.0.0/16","SubnetLen":24,"SubnetMin":"10.5.1.0","SubnetMax":"10.5.99.0","Backend":{"Type":"vxlan","VNI":7,"Port":8472,"DirectRouting":true}}',
    '{"EnableIPv6":true,"Network":"10.0.0.0/8","IPv6Network":"fd00::/48","IPv6SubnetLen":64,"Backend":{"Type":"host-gw"}}',
    '{ "network": "172.16.0.0/12", "EnableNFTables": false, "Backend": null }\n',
  ],
  words: [
    '"',
    '{',
    '}',
    '[',
    ']',
    ',',
    ':',
    'null',
    'true',
    '""',
    '/0',
    '/32',
    '/33',
    '255.255.255.255',
    '::',
    '\\u0000',
    '\xff',
  ],
  check: (text) => {
    for (const profile of ['v0.9.1', 'v0.17.0', 'v0.20.2', 'v0.28.9'] as const) parseNetworkConfig(text, profile)
    const reading = parseNetworkConfig(text)
    if (!reading.ok) {
      expect(reading.error.message).not.toBe('')
      return `${reading.error.kind} ${reading.error.message.replace(/[\d"].*/s, '')}`
    }
    const { config, warnings } = reading.value
    expect(config.subnetLength).toBeLessThanOrEqual(32)
    return `${config.backendType} ${config.enableIpv4} ${config.ipv6 !== undefined} ${warnings.length}`
  },
})

import { describe, expect, it } from 'vitest'
import {
  desiredFirewallRules,
  extractOwnIptablesRules,
  firewallTableAndChainNames,
  type OverlayFirewallConfig,
  planFirewallChanges,
  usesIptables,
} from './filter.ts'

const overlay: OverlayFirewallConfig = {
  network: '10.5.0.0/16',
  subnet: '10.5.34.0/24',
  masquerade: true,
  forward: true,
}
const nothing: OverlayFirewallConfig = { ...overlay, masquerade: false, forward: false }

describe('nft', () => {
  it('the table is replaced as a whole', () => {
    expect(planFirewallChanges({ ...overlay, forward: false }, { mode: 'nft', lines: [] }).script).toBe(
      [
        'table ip cluster-overlay-10.5.0.0-16 { }',
        'delete table ip cluster-overlay-10.5.0.0-16',
        'table ip cluster-overlay-10.5.0.0-16 {',
        'chain postrouting {',
        'type nat hook postrouting priority srcnat; policy accept;',
        'ip saddr 10.5.0.0/16 ip daddr 10.5.0.0/16 accept',
        'ip saddr 10.5.0.0/16 ip daddr != 224.0.0.0/4 masquerade',
        'ip saddr != 10.5.0.0/16 ip daddr 10.5.34.0/24 accept',
        'ip saddr != 10.5.0.0/16 ip daddr 10.5.0.0/16 masquerade',
        '}',
        '}',
        '',
      ].join('\n'),
    )
  })
  it('a filter that does nothing is no table', () => {
    const there = desiredFirewallRules(overlay, 'nft')
    expect(planFirewallChanges(nothing, { mode: 'nft', lines: there }).script).toBe(
      'table ip cluster-overlay-10.5.0.0-16 { }\ndelete table ip cluster-overlay-10.5.0.0-16\n',
    )
    expect(planFirewallChanges(nothing, { mode: 'nft', lines: [] })).toEqual({ differences: [], script: '' })
  })
  it('the same rules in another order are a difference', () => {
    const there = desiredFirewallRules(overlay, 'nft').toReversed()
    expect(planFirewallChanges(overlay, { mode: 'nft', lines: there }).differences).not.toEqual([])
  })
})

describe('iptables', () => {
  const saved = `*filter
:INPUT ACCEPT [0:0]
:FORWARD DROP [12:720]
:CLU-FWD-10.5.0.0-16 - [0:0]
:CLU-FWD-10.6.0.0-16 - [0:0]
-A FORWARD -j DOCKER-USER
-A FORWARD -j CLU-FWD-10.5.0.0-16
-A FORWARD -j CLU-FWD-10.6.0.0-16
-A CLU-FWD-10.5.0.0-16 -s 10.5.0.0/16 -j ACCEPT
-A CLU-FWD-10.5.0.0-16 -d 10.5.0.0/16 -j ACCEPT
COMMIT
*nat
:POSTROUTING ACCEPT [0:0]
:CLU-NAT-10.5.0.0-16 - [0:0]
-A POSTROUTING -j CLU-NAT-10.5.0.0-16
-A POSTROUTING -s 10.5.34.0/24 ! -o docker0 -j MASQUERADE
-A CLU-NAT-10.5.0.0-16 -s 10.5.0.0/16 -d 10.5.0.0/16 -j ACCEPT
-A CLU-NAT-10.5.0.0-16 -s 10.5.0.0/16 ! -d 224.0.0.0/4 -j MASQUERADE
-A CLU-NAT-10.5.0.0-16 ! -s 10.5.0.0/16 -d 10.5.34.0/24 -j ACCEPT
-A CLU-NAT-10.5.0.0-16 ! -s 10.5.0.0/16 -d 10.5.0.0/16 -j MASQUERADE
COMMIT
`
  const observe = (text: string) => ({ mode: 'iptables', lines: extractOwnIptablesRules(text, '10.5.0.0/16') }) as const

  it('our rules are found among those of others', () => {
    expect(planFirewallChanges(overlay, observe(saved))).toEqual({ differences: [], script: '' })
  })
  it('a jump that is there stays where it is, a second one goes, a lost one comes back', () => {
    const twice = saved.replace('-A FORWARD -j DOCKER-USER', '-A FORWARD -j CLU-FWD-10.5.0.0-16')
    expect(planFirewallChanges(overlay, observe(twice))).toMatchObject({
      differences: ['- filter -A FORWARD -j CLU-FWD-10.5.0.0-16'],
      script: expect.stringContaining(
        '-D FORWARD -j CLU-FWD-10.5.0.0-16\n-D FORWARD -j CLU-FWD-10.5.0.0-16\n-A FORWARD -j CLU-FWD-10.5.0.0-16\n',
      ),
    })
    const lost = saved.replace('-A POSTROUTING -j CLU-NAT-10.5.0.0-16\n', '')
    const { script } = planFirewallChanges(overlay, observe(lost))
    expect(script).toContain('-I POSTROUTING 1 -j CLU-NAT-10.5.0.0-16\n')
    expect(script).not.toContain('-A FORWARD')
  })
  it('all of it goes, jumps first', () => {
    expect(planFirewallChanges(nothing, observe(saved)).script.split('\n')).toEqual([
      '*nat',
      ':CLU-NAT-10.5.0.0-16 - [0:0]',
      '-D POSTROUTING -j CLU-NAT-10.5.0.0-16',
      '-X CLU-NAT-10.5.0.0-16',
      'COMMIT',
      '*filter',
      ':CLU-FWD-10.5.0.0-16 - [0:0]',
      '-D FORWARD -j CLU-FWD-10.5.0.0-16',
      '-X CLU-FWD-10.5.0.0-16',
      'COMMIT',
      '',
    ])
    expect(planFirewallChanges(nothing, observe('*filter\n:INPUT ACCEPT [0:0]\nCOMMIT\n')).script).toBe('')
  })
  it.each([
    ['', false],
    ['*filter\n:INPUT ACCEPT [0:0]\n:FORWARD ACCEPT [0:0]\nCOMMIT\n', false],
    ['*filter\n:FORWARD DROP [0:0]\nCOMMIT\n', true],
    ['*nat\n:DOCKER - [0:0]\nCOMMIT\n', true],
    ['*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -p tcp -j ACCEPT\nCOMMIT\n', true],
  ])('%j: the host uses iptables: %s', (text, uses) => expect(usesIptables(text)).toBe(uses))
})

it.each(['10.5.0.0/16', '255.255.255.255/32', 'fd00:1234:5678::/48'])('names for %s fit iptables', (network) => {
  const { masqueradeChain, forwardChain, table } = firewallTableAndChainNames(network)
  expect([masqueradeChain.length <= 28, forwardChain.length <= 28]).toEqual([true, true])
  expect(table).toMatch(/^[a-zA-Z][a-zA-Z0-9/\\_.-]*$/)
})
it('rules of IPv6 are those of its family', () => {
  const lines = desiredFirewallRules({ ...overlay, network: 'fd00::/48', subnet: 'fd00:0:0:1::/64' }, 'nft')
  expect(lines[0]).toMatch(/^table ip6 /)
  expect(lines).toContain('ip6 saddr fd00::/48 ip6 daddr != ff00::/8 masquerade')
})

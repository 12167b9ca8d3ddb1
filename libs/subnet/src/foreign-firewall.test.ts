import { assert } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { findBlockingChain, findForwardingPath, parseRouteTable } from './foreign-firewall.ts'
import { parseNet4 } from './ip-net.ts'

const [network, subnet] = [parseNet4('10.5.0.0/16'), parseNet4('10.5.1.0/24')]
assert(network !== undefined && subnet !== undefined, 'the prefixes are valid')
const overlay = { network, subnet }
const path = { ...overlay, inputDevices: ['flannel.1'], outputDevices: ['docker0'] }

const chain = (name: string, lines: readonly string[]) =>
  `\tchain ${name} {\n${lines.map((line) => `\t\t${line}\n`).join('')}\t}\n`
const hook = (policy: string) => `type filter hook forward priority filter; policy ${policy};`
const table = (name: string, ...parts: readonly string[]) => `table ${name} {\n${parts.join('\n')}}\n`
const ours = table('ip cluster-overlay-10.5.0.0-16', chain('forward', [hook('accept'), 'ip saddr 10.5.0.0/16 accept']))

function isBlocking(policy: string, rules: readonly string[], called: readonly string[] = []): boolean {
  const foreign = table('inet filter', chain('forward', [hook(policy), ...rules]), chain('sub', called))
  return findBlockingChain(path, ours + foreign)?.chain === 'inet filter forward'
}

it.each([
  'ct state established,related accept',
  'ct state vmap { invalid : drop, established : accept }',
  'ct status dnat accept',
  'iifname "wg0" counter accept comment "the VPN"',
  'iifname "docker0" oifname != "docker0" accept',
  'ip saddr { 192.168.0.0/16,\n\t\t\t     10.6.0.1 } accept',
  'ip6 saddr fd00::/8 accept',
  'ip protocol icmp accept',
  'limit rate 3/minute log prefix "accept"',
  'jump sub',
])('the policy drop blocks containers in spite of: %s', (rule) => expect(isBlocking('drop', [rule])).toBe(true))

it.each([
  'ip saddr 10.5.0.0/16 accept',
  'ip daddr 10.0.0.0/8 counter accept comment "drop the rest"',
  'ip daddr 10.5.1.7 tcp dport 80 accept',
  'ip saddr 10.5.0.0-10.5.9.0 accept',
  'ip saddr @trusted accept',
  'ip saddr & 255.0.0.0 == 10.0.0.0 accept',
  'iifname "flannel*" accept',
  'iifname != "eth0" accept',
  'iifname . oifname { "flannel.1" . "docker0" } accept',
  'iifname vmap { "flannel.1" : jump sub }',
  'ct state vmap { new : accept }',
  'meta mark 0x00000001 accept',
  'xt match "conntrack" counter accept',
  'queue to 1',
])('no alarm, because packets may be accepted by: %s', (rule) => expect(isBlocking('drop', [rule])).toBe(false))

it.each([
  ['a final reject', 'accept', ['reject with icmpx admin-prohibited'], [], true],
  ['a reject ahead of our rules', 'accept', ['counter xt target "REJECT"', 'jump sub'], ['accept'], true],
  ['a drop in a called chain', 'accept', ['jump sub'], ['iifname != "docker0" oifname "docker0" drop'], true],
  ['a goto that skips the accept', 'drop', ['goto sub', 'accept'], [], true],
  ['our rules in a called chain', 'drop', ['counter jump sub'], ['ip saddr 10.5.0.0/16 counter accept'], false],
  ['a return ahead of the drop', 'accept', ['jump sub'], ['tcp dport 80 return', 'drop'], false],
  ['a drop of some packets', 'accept', ['tcp dport 25 drop', 'ip saddr 10.5.9.0/24 drop'], [], false],
  ['a call for some packets', 'accept', ['tcp dport 25 jump sub'], ['drop'], false],
])('%s', (_, policy, rules, called, expected) => expect(isBlocking(policy, rules, called)).toBe(expected))

it('other families and hooks, and dormant tables, do not count', () => {
  const dropping = chain('forward', [hook('drop')])
  const input = chain('input', [hook('drop').replace('forward', 'input')])
  const tables = [table('ip6 a', dropping), table('inet b', '\tflags dormant\n', dropping), table('inet c', input)]
  expect(findBlockingChain(path, tables.join(''))).toBeUndefined()
})

it('the remedy for the table of iptables uses iptables', () => {
  expect(findBlockingChain(path, table('ip filter', chain('FORWARD', [hook('drop')])))?.remedy).toContain(
    'iptables -I FORWARD -s 10.5.0.0/16 -j ACCEPT',
  )
})

it('only a machine with a peer and a bridge in its subnet forwards', () => {
  const routes = parseRouteTable(
    'eth0\t00000000\t01004E0A\t0003\t0\t0\t0\t00000000\t0\t0\t0\n' +
      'flannel.1\t0002050A\t0002050A\t0003\t0\t0\t0\t00FFFFFF\t0\t0\t0\n' +
      'docker0\t0001050A\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n',
  )
  expect(findForwardingPath(overlay, routes)).toEqual(path)
  expect(findForwardingPath(overlay, routes.slice(0, 2))).toBeUndefined()
  expect(findForwardingPath(overlay, routes.slice(2))).toBeUndefined()
})

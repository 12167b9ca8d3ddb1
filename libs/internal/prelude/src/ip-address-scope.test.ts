import { expect, it } from 'vitest'
import { canonicalIpAddress, ipAddressScope } from './ip-address-scope.ts'

it.each([
  ['127.0.0.1 127.9.9.9 0.0.0.0 :: ::1 0:0::0001 ::FFFF:7f00:1 ::ffff:0:0', 'host'],
  ['169.254.169.254 fe80::1 FEBF::1 ::ffff:a9fe:a9fe', 'link'],
  ['10.0.0.1 169.25.4.1 fd00::1 fe8::1 ::ffff:a00:1', 'network'],
  ['localhost 127.1 0177.0.0.1 2130706433 fe80::1%eth0 1::2::3', undefined],
])('the scope of %s is %s', (texts, scope) => {
  for (const text of texts.split(' ')) expect(ipAddressScope(text), text).toBe(scope)
})

it.each([
  ['fd00::a FD00::A fd00:0:0:0:0:0:0:000a [fd00::a]', 'fd00::a'],
  ['10.0.0.1 ::ffff:10.0.0.1 ::FFFF:a00:1', '10.0.0.1'],
  ['node1 10.1 [10.0.0.1] fe80::1%eth0 [fd00::a]:80 fd00::a/64', undefined],
])('the canonical form of %s is %s', (texts, canonical) => {
  for (const text of texts.split(' ')) expect(canonicalIpAddress(text), text).toBe(canonical)
})

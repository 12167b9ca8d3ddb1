import { describe, expect, it } from 'vitest'
import { type AlternativeName, matchesHostname, parseAlternativeName } from './alternative-names.ts'

it.each<[string, AlternativeName['kind'], string]>([
  ['Core-01.Example.org.', 'dns', 'core-01.example.org'],
  ['*.example.org', 'dns', '*.example.org'],
  ['my_container', 'dns', 'my_container'],
  ['10.0.0.1', 'ip', '10.0.0.1'],
  ['FD00:0:0::1', 'ip', 'fd00::1'],
  ['::', 'ip', '::'],
  ['::ffff:10.0.0.1', 'ip', '::ffff:a00:1'],
  ['1:2:3:4:5:6:7:8', 'ip', '1:2:3:4:5:6:7:8'],
  ['ann@example.org', 'email', 'ann@example.org'],
  ['spiffe://example.org/web', 'uri', 'spiffe://example.org/web'],
])('%s is a name of the kind %s', (text, kind, value) => expect(parseAlternativeName(text)).toEqual({ kind, value }))

it.each([
  '',
  '.',
  'a..b',
  '-a',
  'a b',
  'a\0b',
  '*',
  'a.*.org',
  '10.0.0.256',
  '010.0.0.1',
  '1:2:3',
  ':::',
  '10.0.0.1:2379',
  'core-01:2379',
  'cluster:operator:ann',
  'bücher.example',
  `${'a'.repeat(64)}.org`,
])('%j is no name for a certificate', (text) => {
  expect(() => parseAlternativeName(text)).toThrowError(expect.objectContaining({ code: 'pki/invalid-name' }))
})

describe('a dialled address', () => {
  const names = ['fd00::1', '10.0.0.1'].map(parseAlternativeName)
  it.each([
    ['fd00:0:0:0:0:0:0:1', true],
    ['FD00::0001', true],
    ['10.0.0.1', true],
    ['fd00::2', false],
    ['::10.0.0.1', false],
    ['0x0a000001', false],
  ])('%s is compared by its value: %s', (dialled, isCovered) => expect(matchesHostname(names, dialled)).toBe(isCovered))
})

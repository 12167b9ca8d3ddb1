import { expect, it } from 'vitest'
import { sourceOptions } from './source-address.ts'

const interfaces = () => ({ eth0: [{ address: '10.0.0.1' }, { address: 'fd00::1' }] })

it.each([
  ['10.0.0.1', '10.0.0.2', '10.0.0.1'],
  ['fd00::1', 'fd00::2', 'fd00::1'],
  ['10.0.0.1', 'fd00::2', undefined],
  ['10.0.0.1', '127.0.0.1', undefined],
  ['10.0.0.1', 'node2', undefined],
  ['10.0.0.9', '10.0.0.2', undefined],
  [undefined, '10.0.0.2', undefined],
])('with the source address %s, a connection to %s is bound to %s', (sourceAddress, host, bound) =>
  expect(sourceOptions({ sourceAddress }, host, interfaces).localAddress).toBe(bound),
)

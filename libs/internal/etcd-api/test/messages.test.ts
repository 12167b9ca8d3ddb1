import { encodeFromJson, field, message, renderJson } from '@cluster/grpc'
import { describe, expect, it } from 'vitest'
import { etcdMethods, keyValue, prefixRangeEnd } from '../src/index.ts'

const { range, txn, leaseGrant } = etcdMethods
const hex = (text: string): Buffer => Buffer.from(text, 'hex')
const failing = (code: string) => expect.objectContaining({ code })

describe('a request', () => {
  it('has its limit of 2^63 − 1 clamped, and keeps a key that is not UTF-8', () => {
    expect(range.request.decode(hex('0a02ff0018ffffffffffffffff7f'))).toMatchObject({
      key: hex('ff00'),
      limit: Number.MAX_SAFE_INTEGER,
    })
  })

  it('keeps the last member of a oneof, and the number of an unknown enum value', () => {
    const { success, compare } = txn.request.decode(hex('12040a001200' + '0a06080920013002'))
    expect(success[0]).toMatchObject({ requestRange: undefined, requestPut: { lease: 0n } })
    expect(compare[0]).toMatchObject({ result: 9, target: 'VERSION', version: undefined, modRevision: 2 })
  })

  it('is refused if it nests without end, or has a million fields', () => {
    const wrapper = message('Wrapper', {
      operation: field.optional(field.bytes(2)),
      txn: field.optional(field.bytes(4)),
    })
    let nested: Buffer = Buffer.alloc(0)
    for (let depth = 0; depth < 200; depth += 1) nested = wrapper.encode({ operation: wrapper.encode({ txn: nested }) })
    expect(() => txn.request.decode(nested)).toThrow(failing('grpc/internal'))
    expect(() => txn.request.decode(Buffer.alloc(2_000_000, hex('1200')))).toThrow(failing('grpc/resource-exhausted'))
  })
})

describe('JSON', () => {
  it('keeps all 64 bits of an ID, under the name of the .proto file', () => {
    const bytes = encodeFromJson(leaseGrant.request, { ID: '-9223372036854775807', TTL: 5 })
    expect([...renderJson(leaseGrant.request, bytes)].join('')).toBe('{"TTL":"5","ID":"-9223372036854775807"}')
  })

  it.each([
    [{ success: [{ request_put: {}, requestRange: {} }] }, 'success[0].request_put must be left out'],
    [{ compare: [{ version: '9223372036854775808' }] }, 'compare[0].version must be an integer'],
    [{ compare: [{ key: '%' }] }, 'compare[0].key must be base64'],
    [{ failure: {} }, 'failure must be a list'],
    [JSON.parse(`${'{"success":[{"request_txn":'.repeat(200)}{}${'}]}'.repeat(200)}`), 'nested less than'],
  ])('names the field that does not fit (%#)', (json, text) => {
    expect(() => encodeFromJson(txn.request, json)).toThrow(text)
  })

  it('renders a large response in pieces that add up to one object', () => {
    const kv = keyValue.encode({ key: hex('61'), value: Buffer.alloc(100_000) })
    const pieces = [
      ...renderJson(
        range.response,
        range.response.encode({ header: { revision: 3 }, kvs: Array(9).fill(kv), count: 9 }),
      ),
    ]
    const value = Buffer.alloc(100_000).toString('base64')
    expect(pieces.length).toBeGreaterThan(2)
    expect(JSON.parse(pieces.join(''))).toEqual({
      header: { revision: '3' },
      kvs: Array(9).fill({ key: 'YQ==', value }),
      count: '9',
    })
  })
})

it.each([
  ['61', '62'],
  ['61ff', '62'],
  ['ffff', '00'],
  ['', '00'],
])('the prefix %s ends at %s', (prefix, end) => expect(prefixRangeEnd(hex(prefix))).toEqual(hex(end)))

import { decodeWire, routes } from '@cluster/fleet-api'
import { expect, it } from 'vitest'
import { normalizeFieldCase } from './fold-fields.ts'

const order = Object.values(routes).find(({ method, path }) => method === 'PUT' && path.endsWith('/order'))
const schema = order !== undefined && 'body' in order ? order.body : undefined
const decodeOrder = (json: unknown): unknown => schema && decodeWire(schema, normalizeFieldCase(schema, json))

it('an order keeps its machine, in whatever case the field is spelt', () => {
  expect(decodeOrder({ Kind: 'stop', machineId: 'a1' })).toMatchObject({ value: { kind: 'stop', machineId: 'a1' } })
})

it('a field that is null counts as absent', () => {
  expect(decodeOrder({ kind: 'stop', machineID: null })).toEqual({ ok: true, value: { kind: 'stop' } })
})

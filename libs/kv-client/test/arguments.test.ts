/** Wrong arguments, as from plain JavaScript or from a guess. Those of the `Kv` methods are in the contract. */
import { expect, it } from 'vitest'
import { connectEtcd, isKvClientError, isKvError } from '../src/index.ts'

const url = 'http://127.0.0.1:1'
const errorOf = (options: unknown) =>
  (async () => Reflect.apply(connectEtcd, undefined, [options]))().catch((thrown: unknown) => thrown)

it.each<[string, unknown]>([
  ['options', undefined],
  ['options', url],
  ['options.endpoints', { endpoint: url }],
  ['options.endpoints', { endpoints: url }],
  ['options.endpoints[0]', { endpoints: [undefined] }],
  ['options.tls', { endpoints: [url], tls: true }],
  ['options.requestTimeoutMs', { endpoints: [url], requestTimeoutMs: '5s' }],
])('connectEtcd names %s in %j', async (name, options) => {
  const error = await errorOf(options)
  expect(isKvError(error) && [error.code, error.message.split(' ')[0]]).toEqual(['kv/invalid-argument', name])
})

it('isKvClientError recognises an endpoint that is no URL', async () => {
  const error = await errorOf({ endpoints: ['127.0.0.1:2379'] })
  expect(isKvClientError(error) && error.code).toBe('kv-client/invalid-endpoint')
})

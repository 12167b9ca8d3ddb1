import { createEtcdApi, etcdError, etcdMethods, isEtcdError } from '@cluster/etcd-api'
import { createLocalChannel, unaryHandler } from '@cluster/grpc'

// A server with one method. For a real one, use `createGrpcClient({ url })` as the channel.
const range = unaryHandler(etcdMethods.range, ({ key, revision }) => {
  if (revision === 1) throw etcdError('compacted')
  return { header: { revision: 7 }, kvs: [{ key, value: Buffer.from('blue') }], count: 1 }
})
const etcd = createEtcdApi(createLocalChannel((path) => (path === range.path ? range : undefined)))

const key = Buffer.from('/colour')
const { header, kvs } = await etcd.range({ key })
console.log(`${kvs[0]?.value} at revision ${header?.revision}`)

await etcd.range({ key, revision: 1 }).catch((error) => console.log(error.code, isEtcdError(error, 'compacted')))

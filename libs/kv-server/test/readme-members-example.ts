import { isStoreError, openStore } from '@cluster/kv-server'

const port = Number(process.env['PORT'] ?? 7380)
const members = { a: `http://127.0.0.1:${port}`, b: `http://127.0.0.1:${port + 1}` }
const a = await openStore({ dir: 'first', id: 'a', members: { a: members.a } })
await a.addMember({ id: 'b', url: members.b })
const b = await openStore({ dir: 'second', id: 'b', members, joins: a.status.clusterId })
await b.ready()
console.log('members:', (await b.listMembers()).map(({ id }) => id).join(), '- leader:', b.status.leaderId)

await openStore({ dir: 'first' }).catch((error) => console.log(isStoreError(error) ? error.code : error))
await Promise.all([a.close(), b.close()])

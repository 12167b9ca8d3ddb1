import { decideAccess, etcdV2Rules, parseAuthorization, userToPrincipal } from '@cluster/auth'

const roles = new Map([
  ['guest', { name: 'guest', permissions: { read: ['/public/*'], write: [] } }],
  ['web', { name: 'web', permissions: { read: ['/services/*'], write: ['/services/web/*'] } }],
])
const ann = { name: 'ann', passwordHash: '$2a$10$...', roles: ['web'] }
const rules = etcdV2Rules((name) => roles.get(name))

// Whoever checks the password does so between these two lines.
const credentials = parseAuthorization('Basic YW5uOnNlY3JldA==')
if (credentials.kind !== 'basic') throw new Error('nobody has said who he is')
const principal = userToPrincipal(ann)

for (const { key, isWrite } of [
  { key: '/services/db/address', isWrite: false },
  { key: '/services/web/address', isWrite: true },
  { key: '/services/db/address', isWrite: true },
]) {
  const decision = decideAccess(principal, { kind: 'key', key, isWrite, isRecursive: false }, rules)
  console.log(isWrite ? 'write' : 'read ', key, '->', decision.kind, '-', decision.rule)
}
const guest = decideAccess({ kind: 'guest' }, { kind: 'root' }, rules)
console.log('a guest adds a user ->', guest.kind, '-', guest.rule)

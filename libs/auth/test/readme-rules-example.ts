import { decideAccess } from '@cluster/auth'

for (const amount of [80, 500]) {
  const { kind, rule } = decideAccess({ kind: 'user', name: 'ann', roles: ['clerk'] }, amount, {
    // Each function describes the rule that allows the access, or returns undefined.
    roleAllows: (role, wanted) => (role === 'clerk' && wanted <= 100 ? 'a clerk may pay up to 100' : undefined),
    guestAllows: () => undefined,
  })
  console.log(kind, '-', rule)
}

import { type AuthorizationRules, decideAccess, type Principal } from '@cluster/auth'

type Payment = { readonly amount: number }

// Each function describes the rule that allows the access, or returns undefined.
const rules: AuthorizationRules<Payment> = {
  roleAllows: (role, { amount }) => (role === 'clerk' && amount <= 100 ? 'a clerk may pay up to 100' : undefined),
  guestAllows: () => undefined,
}
const principals: Principal[] = [
  { kind: 'user', name: 'ann', roles: ['clerk'] },
  { kind: 'guest' },
  { kind: 'stranger', why: 'the password is wrong' },
]
for (const principal of principals) {
  const { kind, rule } = decideAccess(principal, { amount: 80 }, rules)
  console.log(kind, '-', rule)
}

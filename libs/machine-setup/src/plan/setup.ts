/** The plan of any procedure. */
import { match } from 'ts-pattern'
import type { Facts, SetupRequest } from '../facts.ts'
import { planInit } from './init.ts'
import { planJoin } from './join.ts'
import { type Plan, refuse } from './plan.ts'
import { planReaddress } from './readdress.ts'
import { planRecover } from './recover.ts'
import { planRejoin } from './rejoin.ts'
import { planRestore } from './restore.ts'

/** The steps of a procedure, its refusal, or the next fact that it needs. Pure. */
export function planSetup(request: SetupRequest, facts: Facts): Plan {
  const { id } = facts.machine
  if (!/^[0-9a-f]{32}$/.test(id)) return refuse({ kind: 'bad-machine-id', id })
  return match(request)
    .with({ kind: 'init' }, (init) => planInit(init, facts))
    .with({ kind: 'join' }, (join) => planJoin(join, facts))
    .with({ kind: 'restore' }, (restore) => planRestore(restore, facts))
    .with({ kind: 'rejoin' }, () => planRejoin(facts))
    .with({ kind: 'recover' }, () => planRecover(facts))
    .with({ kind: 'readdress' }, (readdress) => planReaddress(readdress, facts))
    .exhaustive()
}

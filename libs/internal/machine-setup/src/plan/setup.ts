/** The plan of any procedure. */
import { match } from 'ts-pattern'
import type { Facts, SetupRequest } from '../facts.ts'
import type { Notice } from '../outcome.ts'
import { planInit } from './init.ts'
import { planJoin } from './join.ts'
import { planMigrate, planMigrationEnd } from './migrate.ts'
import { type Plan, refuse } from './plan.ts'
import { planReaddress } from './readdress.ts'
import { planRecover } from './recover.ts'
import { planRejoin } from './rejoin.ts'
import { planRestore } from './restore.ts'

/** The steps of a procedure, its refusal, or the next fact that it needs. Pure. */
export function planSetup(request: SetupRequest, facts: Facts): Plan {
  const { id } = facts.machine
  if (!/^[0-9a-f]{32}$/.test(id)) return refuse({ kind: 'bad-machine-id', id })
  const plan = match(request)
    .with({ kind: 'init' }, (init) => planInit(init, facts))
    .with({ kind: 'migrate' }, (migrate) => planMigrate(migrate, facts))
    .with({ kind: 'finish-migration' }, (finish) => planMigrationEnd(finish, facts))
    .with({ kind: 'join' }, (join) => planJoin(join, facts))
    .with({ kind: 'restore' }, (restore) => planRestore(restore, facts))
    .with({ kind: 'rejoin' }, () => planRejoin(facts))
    .with({ kind: 'recover' }, () => planRecover(facts))
    .with({ kind: 'readdress' }, (readdress) => planReaddress(readdress, facts))
    .exhaustive()
  if (plan.kind !== 'steps') return plan
  const ofEtcd: readonly Notice[] = facts.etcd?.ok && facts.etcd.value.isOpen ? [{ kind: 'etcd-open' }] : []
  return { ...plan, notices: [...(plan.notices ?? []), ...addressNotices(facts), ...ofEtcd] }
}

/** What the operator must know about the address that a procedure has chosen. */
function addressNotices({ machine: { settings }, address, passedOver = [] }: Facts): readonly Notice[] {
  if (!address?.ok) return []
  const hasOverlay = (settings['overlay'] ?? 'none') !== 'none' && !settings['overlay_iface']
  return [
    ...(passedOver.length > 0
      ? [{ kind: 'addresses-passed-over', address: address.value, others: passedOver } as const]
      : []),
    ...(hasOverlay && address.value.includes(':') ? [{ kind: 'overlay-needs-ipv4' } as const] : []),
  ]
}

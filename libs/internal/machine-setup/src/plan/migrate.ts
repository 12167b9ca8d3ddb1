/**
 * `migrate`: this machine becomes the first member of its cluster on another store. No unit is placed or moved until the
 * other machines have followed with a token, and `finish-migration` has run.
 */
import { etcdDirectoryIn, watermarkFileIn } from '@cluster/trust'
import type { Facts, Machine, RequestOf } from '../facts.ts'
import type { Settings } from '../fleet-conf.ts'
import { filesBesideStore } from '../layout.ts'
import type { Step } from '../step.ts'
import { checkEtcd, checkPorts } from './init.ts'
import { ask, ifManaged, type Plan, refuse } from './plan.ts'
import {
  baseSettings,
  hasJoined,
  isMember,
  keepsStore,
  memberSettings,
  peerHost,
  withoutClassicStore,
} from './settings.ts'

export function planMigrate({ etcd, address: given }: RequestOf<'migrate'>, facts: Facts): Plan {
  const { machine } = facts
  const { id, paths } = machine
  const isClassic = !hasJoined(machine)
  if (!isClassic && !isMember(machine)) return refuse({ kind: 'not-a-member' })
  if (isClassic && keepsStore(machine))
    return refuse({ kind: 'store-configured', configFile: machine.configFile, key: 'store_dir' })
  if (etcd === undefined && keepsStore(machine)) return refuse({ kind: 'already-embedded' })
  const unfit = etcd && checkEtcd(etcd, facts)
  if (unfit !== undefined) return unfit
  if (facts.address === undefined)
    return ask({ kind: 'address', given: peerHost(machine) ?? given ?? machine.settings['public_ip'] })
  if (!facts.address.ok) return refuse(facts.address.error)
  const address = facts.address.value
  const taken = isClassic ? checkPorts(address, facts) : undefined
  if (taken !== undefined) return taken

  const settings = {
    ...(isClassic && { ...withoutClassicStore, ...baseSettings(machine, id, address) }),
    ...memberSettings(machine, address, [], etcd?.servers ?? []),
  }
  const steps: readonly Step[] = [
    ...(isClassic ? [{ kind: 'found-cluster', machine: id, address, ca: 'new' } as const] : []),
    ...(etcd === undefined ? intoMembers(machine, settings) : intoEtcd(machine, settings)),
    // The others are members of the new store only when they have joined it.
    { kind: 'remove', paths: [filesBesideStore(paths.store, paths.trust).peers] },
    ...ifManaged(machine, { kind: 'restart-fleetd' }, { kind: 'wait', goal: { kind: 'healthy' } }),
    ...(etcd === undefined ? [{ kind: 'remove', paths: [etcdDirectoryIn(paths.trust)] } as const] : []),
  ]
  const outcome = { kind: 'migrated', isClassic, isStarted: machine.isManaged } as const
  return { kind: 'steps', steps, outcome, confirmation: { kind: 'migrate', etcdServers: etcd?.servers } }
}

function intoMembers(machine: Machine, settings: Settings): readonly Step[] {
  const { store } = machine.paths
  // The copy gets its name last, so that an interrupted command can be repeated.
  const staged = `${store}.partial`
  const { request, refusal } = filesBesideStore(store)
  return [
    { kind: 'remove', paths: [staged, request, refusal] },
    { kind: 'copy-store', directory: staged },
    { kind: 'move-aside', path: store },
    { kind: 'rename', from: staged, to: store },
    { kind: 'write-settings', settings },
  ]
}

/** fleetd runs until the restart, so an interrupted command has either its old store, or nothing to copy. */
function intoEtcd(machine: Machine, settings: Settings): readonly Step[] {
  const isCopied = isMember(machine) && machine.settings['etcd_servers'] === settings['etcd_servers']
  return [
    ...(isCopied ? [] : [{ kind: 'copy-store' } as const]),
    { kind: 'write-etcd-credentials' },
    { kind: 'write-settings', settings },
    ...leaveStore(machine),
    // The member must not take another etcd for this one after a restore.
    { kind: 'remove', paths: [watermarkFileIn(machine.paths.trust)] },
  ]
}

/** The step of a member that goes from its own copy of the store to an etcd. */
export function leaveStore(machine: Machine): readonly Step[] {
  const endpoint = machine.settings['store_listen']
  return keepsStore(machine) && endpoint !== undefined ? ifManaged(machine, { kind: 'leave-store', endpoint }) : []
}

export function planMigrationEnd({ isForced = false }: RequestOf<'finish-migration'>, { machine }: Facts): Plan {
  if (!isMember(machine)) return refuse({ kind: 'not-a-member' })
  return { kind: 'steps', steps: [{ kind: 'resume-engines', isForced }], outcome: { kind: 'migration-finished' } }
}

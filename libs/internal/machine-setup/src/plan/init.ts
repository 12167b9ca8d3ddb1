/** `init`: this machine becomes the first member of a new cluster. One that has run alone on kvd keeps its units and keys. */
import { dirname } from 'node:path'
import type { EtcdRequest, Facts, RequestOf } from '../facts.ts'
import { portsFrom } from '../layout.ts'
import type { Step } from '../step.ts'
import { ask, type Plan, refuse, stopFleetd, systemctl, trySystemctl } from './plan.ts'
import { baseSettings, hasJoined, memberSettings, refuseConfiguredStore } from './settings.ts'

export function planInit(request: RequestOf<'init'>, facts: Facts): Plan {
  const [{ machine }, { etcd }] = [facts, request]
  const { id, configFile, paths, kvd } = machine
  if (hasJoined(machine)) return refuse({ kind: 'already-joined', configFile })
  const isInUse = machine.isFleetdActive || kvd.isActive || (kvd.hasData && kvd.isEnabled)
  const isOnKvd = kvd.hasData && (kvd.isActive || kvd.isEnabled)
  const isOnUnknownStore = isInUse && !isOnKvd
  // Removing the setting would take the store from a running fleetd, and init would still be refused.
  const configured = isOnUnknownStore ? undefined : refuseConfiguredStore(machine)
  if (configured !== undefined) return configured
  if (machine.hasStoreData || machine.saved.peers !== undefined)
    return refuse({ kind: 'former-member', directory: dirname(paths.store) })
  if (isOnUnknownStore) return refuse({ kind: 'unknown-store' })
  if (etcd !== undefined && isInUse) return refuse({ kind: 'has-units' })
  const unfit = etcd && checkEtcd(etcd, facts)
  if (unfit !== undefined) return unfit
  if (facts.etcd?.ok && facts.etcd.value.content !== 'none') return refuse({ kind: 'etcd-in-use' })
  if (facts.address === undefined)
    return ask({ kind: 'address', given: request.address ?? machine.settings['public_ip'] })
  if (!facts.address.ok) return refuse(facts.address.error)

  const address = facts.address.value
  const found: Step = { kind: 'found-cluster', machine: id, address, ca: 'new' }
  const configure: Step = {
    kind: 'write-settings',
    settings: { ...baseSettings(machine, id, address), ...memberSettings(machine, address, [], etcd?.servers) },
  }
  if (isInUse) return planGrowth(facts, found, configure)
  const prepare: Step = etcd ? { kind: 'write-etcd-credentials' } : { kind: 'request-store', request: 'bootstrap' }
  const taken = etcd && checkPorts(address, facts)
  return taken ?? { kind: 'steps', steps: [found, prepare, configure], outcome: { kind: 'founded', address } }
}

/** Refuses an etcd that cannot be used, or that has a cluster at work. Undefined means: go on. */
export function checkEtcd(request: EtcdRequest, { etcd }: Facts): Plan | undefined {
  if (etcd === undefined) return ask({ kind: 'etcd', request })
  if (!etcd.ok) return refuse(etcd.error)
  return etcd.value.content === 'cluster' ? refuse({ kind: 'etcd-in-use' }) : undefined
}

/** An etcd on this machine usually has the ports that a member takes by default. Undefined means: go on. */
export function checkPorts(address: string, { machine, takenPorts }: Facts): Plan | undefined {
  if (takenPorts === undefined) return ask({ kind: 'takenPorts', address, ports: portsFrom(machine.port) })
  const [taken] = takenPorts
  return taken && refuse({ kind: 'cannot-listen', address, ...taken })
}

/** Moves the data of this machine's kvd into fleetd. Units keep running, because stopping fleetd does not stop them. */
function planGrowth({ machine, kvdMembers }: Facts, found: Step, configure: Step): Plan {
  const { kvd } = machine
  const { store } = machine.paths
  if (kvd.isActive && kvdMembers === undefined) return ask({ kind: 'kvdMembers' })
  if (kvdMembers !== undefined && kvdMembers > 1) return refuse({ kind: 'kvd-not-alone', members: kvdMembers })
  // The copy gets its name last, so that an interrupted command can be repeated.
  const staged = `${store}.copy`
  const steps: readonly Step[] = [
    ...(kvd.isActive ? [] : [{ kind: 'start-kvd' } as const]),
    found,
    stopFleetd,
    {
      kind: 'attempt',
      steps: [
        { kind: 'remove', paths: [staged] },
        systemctl('stop', 'kvd.service'),
        { kind: 'copy-kvd-data', directory: staged },
        { kind: 'request-store', request: 'force' },
        { kind: 'rename', from: staged, to: store },
        configure,
      ],
      undo: [{ kind: 'remove', paths: [store] }, systemctl('start', 'kvd.service', 'fleetd.service')],
    },
    systemctl('disable', 'kvd.service'),
    { kind: 'restart-fleetd' },
    { kind: 'wait', goal: { kind: 'healthy' } },
    // flanneld stays with the socket that it has found first, which was that of kvd.
    trySystemctl('try-restart', '--no-block', 'flanneld.service'),
  ]
  return { kind: 'steps', steps, outcome: { kind: 'grown' } }
}

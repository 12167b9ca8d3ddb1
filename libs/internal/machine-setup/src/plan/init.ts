/** `init`: this machine becomes the first member of a new cluster. One that has run alone on kvd keeps its units and keys. */
import { dirname } from 'node:path'
import type { Facts, RequestOf } from '../facts.ts'
import type { Step } from '../step.ts'
import { ask, type Plan, refuse, stopFleetd, systemctl, trySystemctl } from './plan.ts'
import { baseSettings, hasJoined, memberSettings, refuseConfiguredStore } from './settings.ts'

export function planInit(request: RequestOf<'init'>, facts: Facts): Plan {
  const { machine } = facts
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
  if (facts.address === undefined)
    return ask({ kind: 'address', given: request.address ?? machine.settings['public_ip'] })
  if (!facts.address.ok) return refuse(facts.address.error)

  const address = facts.address.value
  const found: Step = { kind: 'found-cluster', machine: id, address, ca: 'new' }
  const configure: Step = {
    kind: 'write-settings',
    settings: { ...baseSettings(machine, id, address), ...memberSettings(machine, address) },
  }
  if (isInUse) return planGrowth(facts, found, configure)
  const steps: readonly Step[] = [found, { kind: 'request-store', request: 'bootstrap' }, configure]
  return { kind: 'steps', steps, outcome: { kind: 'founded', address } }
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

/** What the leader has to know to plan the verification of a backup set. Pure. */
import {
  type BackupRecord,
  isEligibleMachine,
  isTransferring,
  runningVerificationOf,
  type VerificationObservation,
} from '@cluster/rollout'
import { type ClusterView, toSchedulerMachine } from '../../registry/cluster-view.ts'
import { homeOfSet, secretOf } from './backup-queries.ts'

/** @param all the records of the cluster, with the changes that the leader has made since the view */
export function observeVerification(
  view: ClusterView,
  job: string,
  { set }: BackupRecord,
  all: ReadonlyMap<string, BackupRecord>,
): Omit<VerificationObservation, 'isSilent' | 'nowMs'> {
  const { units, machines, records } = view
  const isDestroying = records.application.get(set.application)?.state === 'destroying'
  const others = (): readonly BackupRecord[] => [...all].flatMap(([name, record]) => (name === job ? [] : record))
  return {
    secret: isDestroying ? undefined : secretOf(units.get(job)?.options ?? []),
    home: homeOfSet(view, set) ?? units.get(job)?.machine,
    eligible() {
      const members = set.units.flatMap((name) => units.get(name) ?? [])
      return [...machines.values()]
        .map(toSchedulerMachine)
        .filter((machine) => !machine.isCordoned && members.every((unit) => isEligibleMachine(unit, machine)))
        .map(({ id }) => id)
        .sort()
    },
    isReceiving: (machine) => others().some(({ transfer }) => isTransferring(transfer) && transfer.to === machine),
    isVerifying: (machine) => others().some((record) => runningVerificationOf(record)?.machine === machine),
    machineAt: (addresses) => [...machines.values()].find(({ publicIp }) => addresses.includes(publicIp))?.id,
    report: (machine) => records.dataReport.get(`${job}/${machine}`),
  }
}

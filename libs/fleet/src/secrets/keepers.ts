/** Keepers are the machines that may lead. The store has the cluster's key only encrypted to them. */
import type { ClusterView } from '../registry/cluster-view.ts'
import type { SecretKeyRecord } from '../registry/secret-codecs.ts'

/** The IDs of the machines that are up, may lead, and still have the machine key to which the record is encrypted. */
export const livingKeepers = ({ keepers }: SecretKeyRecord, { machines }: Pick<ClusterView, 'machines'>) =>
  keepers
    .filter(({ machine, recipient }) => {
      const listed = machines.get(machine)
      return listed?.recipient === recipient && !listed.engineDisabled
    })
    .map(({ machine }) => machine)

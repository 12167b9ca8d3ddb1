/**
 * All names and addresses of a lab. They are derived from the lab's name, so that name is enough to take the lab down.
 */
import { seededRandom } from '@cluster/prelude'
import { LabError } from './errors.ts'

/** The most machines one lab has: their addresses are the last byte of one /24. */
export const machinesMax = 200

/** The bridge of a lab. The same in each, since each has a network namespace of its own. */
export const bridgeName = 'lab0'

/** The second bridge, in a lab whose machines have two interfaces. */
export const privateBridgeName = 'lab1'

/** The lab's own end of its network, where the store listens. Seen inside the lab's namespace only. */
export const hostAddress = '172.30.0.1'

/** Where the store answers, as the machines see it. */
export const storeUrl = `http://${hostAddress}:2379`

export type LabNames = {
  /** The lab's name: 1 to 7 lower-case letters and digits. */
  readonly lab: string
  /** The folder with all of the lab's files: state, logs, the store's data. */
  readonly runtimeFolder: string
  /** The network namespace, as a file that `nsenter --net=` takes. */
  readonly networkFile: string
  readonly stateFile: string
  /** Where the store's own disk is mounted. */
  readonly storeDiskFolder: string
  /** The lab's cgroup below each hierarchy's root; each machine and program has a child cgroup. */
  readonly cgroup: string
}

export type LabEnvironment = { readonly [key: string]: string | undefined }

/**
 * The names and paths of the lab called `CLUSTER_LAB_NAME`, or `otherwise` if that variable is not set.
 *
 * @throws LabError `lab/bad-name`
 */
export function labNames(environment: LabEnvironment, otherwise = 'lab'): LabNames {
  const lab = environment['CLUSTER_LAB_NAME'] || otherwise
  // The longest interface name, "vb-NAME-m200", must fit the kernel's limit of 15 characters.
  if (!/^[a-z][a-z0-9]{0,6}$/.test(lab)) {
    throw new LabError('lab/bad-name', `"${lab}" is not a valid name for a lab`, {
      hint: 'use a lower-case letter, then up to six lower-case letters or digits, in CLUSTER_LAB_NAME',
    })
  }
  const runtimeFolder = `${environment['CLUSTER_LAB_RUNTIME'] || '/run/cluster-lab'}/${lab}`
  return {
    lab,
    runtimeFolder,
    networkFile: `${runtimeFolder}/network`,
    stateFile: `${runtimeFolder}/lab.json`,
    storeDiskFolder: `${runtimeFolder}/store-disk`,
    cgroup: `cluster-lab-${lab}`,
  }
}

/** What nspawn calls a machine of this lab; two labs' machines never share it. */
export const nspawnName = (names: LabNames, machine: string): string => `${names.lab}-${machine}`

/** The lab's end of a machine's link, as nspawn names it. */
export const linkName = (names: LabNames, machine: string): string => `vb-${nspawnName(names, machine)}`

/** The lab's end of a machine's second link. */
export const privateLinkName = (machine: string): string => `vp-${machine}`

export type MachineIdentity = {
  /** `m1`, `m2`, … */
  readonly name: string
  /** 32 hex digits; ascending with the machine's number. */
  readonly machineId: string
  readonly hostname: string
  readonly address: string
  /** As fleet's metadata: `zone=a,disk=ssd`. */
  readonly metadata: Readonly<Record<string, string>>
}

const metadataCycle = [
  { zone: 'a', disk: 'ssd' },
  { zone: 'b', disk: 'ssd' },
  { zone: 'c', disk: 'hdd' },
] as const

/**
 * The identities of a lab's machines. They depend only on the count, so that scenarios are repeatable.
 *
 * @throws LabError `lab/bad-name` for a count outside 1 to `machinesMax`
 */
export function machineIdentities(count: number): readonly MachineIdentity[] {
  if (!Number.isInteger(count) || count < 1 || count > machinesMax) {
    throw new LabError('lab/bad-name', `a lab has 1 to ${machinesMax} machines, not ${count}`, {
      hint: 'try 3',
    })
  }
  const random = seededRandom(count)
  const digits = (): string => Math.floor(random.next() * 16).toString(16)
  const machineIds = Array.from({ length: count }, () => Array.from({ length: 32 }, digits).join('')).sort()
  return machineIds.map((machineId, index) => ({
    name: `m${index + 1}`,
    machineId,
    hostname: `node${index + 1}`,
    address: `172.30.0.${index + 11}`,
    metadata: metadataCycle[index % metadataCycle.length] ?? metadataCycle[0],
  }))
}

/** Metadata as fleet's configuration spells it. */
export const renderMetadata = (metadata: Readonly<Record<string, string>>): string =>
  Object.entries(metadata)
    .map(([key, value]) => `${key}=${value}`)
    .join(',')

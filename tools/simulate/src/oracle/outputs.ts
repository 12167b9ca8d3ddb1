/** The parts of fleetctl's JSON output that the oracle reads, as apps/fleetctl/README.md documents them. */

import type { ApplicationPlan, ApplicationStatus, EventFact, FleetBackup } from '@cluster/fleet-api'
import type { ClusterProblem } from '@cluster/fleet-ops/internal'
import type { Observation } from './observation.ts'

export type Move = {
  readonly unit: string
  readonly from: string | null
  readonly to: string
  readonly dependsOn?: string
}

export type Outputs = {
  readonly status: {
    readonly troubles: readonly ClusterProblem[]
    readonly applications?: readonly Pick<ApplicationStatus, 'name' | 'health'>[]
    readonly inProgress: readonly unknown[]
    readonly unitsByState: Readonly<Record<string, number>>
  }
  readonly 'list-apps': readonly (ApplicationStatus & { readonly ready: number; readonly size: number })[]
  readonly 'list-units': readonly {
    readonly unit: string
    readonly machine: string
    readonly status: string
    readonly ready: boolean | null
  }[]
  readonly 'list-unit-files': readonly {
    readonly unit: string
    readonly targetState: string
    readonly global: boolean
  }[]
  readonly names: readonly {
    readonly name: string
    readonly instances: readonly { readonly unit: string; readonly machineId: string; readonly isServing: boolean }[]
  }[]
  readonly events: readonly { readonly time: string; readonly machine: string | null; readonly fact: EventFact }[]
  readonly engine: { readonly machine: string | null }
  readonly brake: { readonly held: number | boolean }
  readonly reboot: readonly { readonly waitsFor?: object }[]
  readonly diff: ApplicationPlan
  readonly rebalance: { readonly moves: readonly Move[] }
  readonly 'what-if': {
    readonly consequences: { readonly moves: readonly Move[]; readonly held: readonly Move[] }
  }
}

/** `undefined` if the command has printed nothing, for example because the store is unavailable. */
export async function queryJson<Name extends keyof Outputs>(
  { query }: Observation,
  name: Name,
  ...operands: readonly string[]
): Promise<Outputs[Name] | undefined> {
  const { stdout } = await query([name, '--output=json', ...operands])
  return stdout === '' ? undefined : JSON.parse(stdout)
}

type DataEntry = {
  readonly name: string
  readonly machine: string | null
  readonly units: readonly string[]
  readonly backup: FleetBackup | null
}

/** `data list`. It is not asked, and empty, in a run that has never had `Backup=`. */
export async function queryData({ query, commands }: Observation): Promise<readonly DataEntry[]> {
  if (!commands.some(({ files }) => [...files.values()].some((file) => file['Backup']))) return []
  return JSON.parse((await query(['data', 'list', '--output=json'])).stdout || '[]')
}

export const isTransferring = ({ backup }: DataEntry): boolean =>
  !['done', 'failed'].includes(backup?.transfer?.phase ?? 'done')

export type ApplicationReport = ApplicationStatus & { readonly exit: number }

/** `status APP/`; `undefined` if the folder is no application. */
export async function queryApplication({ query }: Observation, folder: string): Promise<ApplicationReport | undefined> {
  const { exit, stdout } = await query(['status', '--output=json', folder])
  return stdout.startsWith('{') ? { ...JSON.parse(stdout), exit } : undefined
}

export const isUpdating = ({ state }: ApplicationStatus): boolean =>
  ['rolling', 'rolling-back', 'destroying'].includes(state)

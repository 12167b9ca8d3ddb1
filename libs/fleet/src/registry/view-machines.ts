/** Builds the machines of a view from their machine keys, dynamic metadata and cordons. */
import type { KvEntry } from '@cluster/kv'
import { excerpt } from '@cluster/prelude'
import { forEachYielding, type Yielding } from '../yielding.ts'
import { type ClusterView, overlayMetadata, type RegistryMachine } from './cluster-view.ts'
import { type Cordon, decodeCordon, decodeMachine, type MachineObject } from './codec.ts'
import type { ParsedKey } from './keyspace.ts'
import { createSnapshotMap } from './snapshot-map.ts'
import { sanitizeLine } from './stored-value.ts'
import type { ViewProblems } from './view-problems.ts'

export type MachineKey = Extract<ParsedKey, { readonly kind: 'machine' | 'machine-metadata' | 'cordon' }>

export type ViewMachines = {
  /** Applies the current entry of a key; `undefined` means deleted. */
  readonly take: (meaning: MachineKey, entry: KvEntry | undefined) => void
  /** Rebuilds the machines whose keys have changed, and returns their IDs. */
  readonly settle: (batchSize: number) => Yielding<ReadonlySet<string>>
  readonly snapshot: () => Pick<ClusterView, 'machines' | 'dynamicMetadata' | 'cordons'>
}

export function createViewMachines({ report, usable }: ViewProblems): ViewMachines {
  const objects = new Map<string, MachineObject>()
  const machines = createSnapshotMap<string, RegistryMachine>()
  const dynamicMetadata = createSnapshotMap<string, Readonly<Record<string, string>>>()
  const cordons = createSnapshotMap<string, Cordon>()
  let stale = new Set<string>()

  const takeMetadata = (machine: string, name: string, entry: KvEntry | undefined): void => {
    const { [name]: _, ...others } = dynamicMetadata.get(machine) ?? {}
    const values = entry === undefined ? others : { ...others, [name]: sanitizeLine(entry.value) }
    if (Object.keys(values).length === 0) dynamicMetadata.delete(machine)
    else dynamicMetadata.set(machine, values)
  }

  const settleMachine = (id: string): void => {
    const object = objects.get(id)
    if (object === undefined) machines.delete(id)
    else {
      const effectiveMetadata = overlayMetadata(object.metadata, dynamicMetadata.get(id))
      machines.set(id, { ...object, effectiveMetadata, cordon: cordons.get(id) })
    }
  }

  return {
    take(meaning, entry) {
      const { kind, machine } = meaning
      stale.add(machine)
      if (kind === 'machine') {
        const object = entry && usable(entry, decodeMachine)
        if (object?.id === machine) objects.set(machine, object)
        else objects.delete(machine)
        if (entry !== undefined && object !== undefined && object.id !== machine) {
          report(entry.key, `"ID" is "${excerpt(object.id)}", unlike the key`)
        }
      } else if (kind === 'machine-metadata') takeMetadata(machine, meaning.name, entry)
      else if (entry === undefined) cordons.delete(machine)
      // A cordon with an invalid value still counts as a cordon.
      else cordons.set(machine, usable(entry, decodeCordon) ?? { drain: false })
    },
    *settle(batchSize) {
      const touched = stale
      stale = new Set()
      yield* forEachYielding(touched, batchSize, settleMachine)
      return touched
    },
    snapshot: () => ({
      machines: machines.snapshot(),
      dynamicMetadata: dynamicMetadata.snapshot(),
      cordons: cordons.snapshot(),
    }),
  }
}

/** What the placement rules say about a unit and a machine. */
import type { ReachedLimit } from './max-per.ts'
import type { MissingMetadata } from './metadata.ts'
import type { Shortage } from './resources.ts'

/** Whether a machine can run a unit: `fits`, or the first rule that objects, with its details. */
export type PlacementVerdict =
  | { readonly kind: 'fits' }
  /** MachineID asks for another machine. */
  | { readonly kind: 'machine-id'; readonly required: string }
  | { readonly kind: 'metadata'; readonly missing: readonly MissingMetadata[] }
  /** The machine lacks these `KEY=VALUE` pairs of `MachineLabel=` in its `apiMetadata`. */
  | { readonly kind: 'label'; readonly missing: readonly string[] }
  /** The unit's secrets are only for machines that have these `KEY=VALUE` pairs in their `apiMetadata`. */
  | { readonly kind: 'secret-only'; readonly missing: readonly string[] }
  /** MachineOf names a unit that is not on the machine. */
  | { readonly kind: 'peer-missing'; readonly peer: string }
  /** `declaredBy` tells which of the two units has the matching `Conflicts=`, unless both have this `containerName`. */
  | {
      readonly kind: 'conflict'
      readonly unit: string
      readonly declaredBy: 'this-unit' | 'other-unit'
      readonly containerName?: string | undefined
    }
  /** The unit fits, but `Replaces=` would then evict either `unit` (`replaces`) or this one (`replaced-by`). */
  | { readonly kind: 'replace'; readonly unit: string; readonly direction: 'replaces' | 'replaced-by' }
  /** The unit runs only on `machine`, where `unit` (itself or a companion) has its data. */
  | { readonly kind: 'home'; readonly machine: string; readonly unit: string }
  /** `unit`, which is on the machine, has the same fixed port. */
  | { readonly kind: 'port'; readonly port: string; readonly unit: string }
  /** The machine has too little of a resource. */
  | ({ readonly kind: 'resource' } & Shortage)
  /** `MaxPer=` admits no further instance of the unit's group. */
  | ({ readonly kind: 'max-per' } & ReachedLimit)
  /** A filter of the caller objects. */
  | { readonly kind: 'filter'; readonly filter: string; readonly reason: string }
  /** The unit moves off this machine, or the machine has refused it. It is used only if no other one fits. */
  | { readonly kind: 'avoided' }
  /** The machine takes no further units. Only `explain` sets `isRebooting`. */
  | { readonly kind: 'cordoned'; readonly isRebooting?: true }
  /** The machine is not alive. */
  | { readonly kind: 'machine-gone' }

/** Whether one machine can run a unit, and if not, why. */
export type MachineVerdict = { readonly machine: string; readonly verdict: PlacementVerdict }

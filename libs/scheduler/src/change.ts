/** The input of incremental planning. */
import type { Machine, Unit } from './model.ts'

/** One change to the units or machines of a cluster. */
export type ClusterChange =
  /**
   * Adds a unit, or replaces its text, target state or machine. A unit given without `machine` becomes unplaced;
   * `Planner.unitByName` returns it with its current one. A new unit takes over an orphaned target of the same name.
   */
  | { readonly kind: 'put-unit'; readonly unit: Unit }
  /** Removes the unit and its target. */
  | { readonly kind: 'remove-unit'; readonly unit: string }
  /** Adds a machine, or replaces its metadata or cordon. */
  | { readonly kind: 'put-machine'; readonly machine: Machine }
  /**
   * Removes a machine. With `mayBeAlive` its loss is not confirmed yet; the caller sends the change again without the
   * flag when it is.
   */
  | { readonly kind: 'remove-machine'; readonly machine: string; readonly mayBeAlive?: boolean | undefined }

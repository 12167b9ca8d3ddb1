/** The keys of machines and unit states, for `viewOf`. */
import { encodeMachine, encodeUnitState, type MachineObject, type UnitState } from '../src/registry/codec.ts'
import type { Keys } from './secret-views.ts'

/** The key of a registered machine. */
export const machineKeys = (id: string, more: Partial<MachineObject> = {}): Keys => ({
  [`machines/${id}/object`]: encodeMachine({
    id,
    publicIp: '10.0.0.1',
    metadata: {},
    engineDisabled: false,
    version: '1',
    bootId: 'boot',
    ...more,
  }),
})

/** The state of a unit that runs on m1. */
export const runningState: UnitState = {
  loadState: 'loaded',
  activeState: 'active',
  subState: 'running',
  machine: 'm1',
  hash: 'a'.repeat(40),
}

/** The key of a unit's state on m1. */
export const stateKeys = (unit: string, more: Partial<UnitState> = {}): Keys => ({
  [`states/${unit}/m1`]: encodeUnitState({ ...runningState, ...more }),
})

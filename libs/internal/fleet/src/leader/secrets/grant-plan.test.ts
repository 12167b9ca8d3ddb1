import { defaultPolicy } from '@cluster/scheduler'
import { describe, expect, it } from 'vitest'
import { boundText, type Keys, machineTextKeys, unitKeys, viewOf } from '../../../test/secret-views.ts'
import { encodeMachine, encodeUnitState, machineRecordCodec } from '../../registry/codec.ts'
import { wantedGrants } from './grant-plan.ts'

const machine = (id: string, role: string) => ({
  id,
  publicIp: '',
  metadata: { role },
  engineDisabled: false,
  version: '1',
})
const machines: Keys = {
  'machines/m1/object': encodeMachine(machine('m1', 'db')),
  'machines/m1/record': machineRecordCodec.encode(machine('m1', 'db')),
  'machines/m2/object': encodeMachine(machine('m2', 'web')),
  'machines/m2/record': machineRecordCodec.encode(machine('m2', 'web')),
}

/** The grants as `MACHINE NAME@VERSION`. */
const grantsOf = (keys: Keys): readonly string[] =>
  [...wantedGrants(viewOf({ ...machines, ...keys }), defaultPolicy).values()].flatMap(({ machine, set }) =>
    set.secrets.map(({ name, version }) => `${machine} ${name}@${version}`),
  )

describe('the secret of a scheduled unit', () => {
  const unplaced = unitKeys('db.service', boundText(1))
  const placed = { ...unplaced, 'job/db.service/target': 'm1' }

  it('goes only to the machine that the unit is placed on', () => expect(grantsOf(placed)).toEqual(['m1 password@1']))

  it('goes nowhere while the unit has no machine', () => expect(grantsOf(unplaced)).toEqual([]))

  it('stays granted while its machine is not registered', () =>
    expect(grantsOf({ ...placed, 'machines/m1/object': undefined })).toEqual(['m1 password@1']))

  it('does not go to a machine that publishes a state and a heartbeat for the unit', () => {
    const state = { loadState: 'loaded', activeState: 'active', subState: 'running', hash: 'a'.repeat(40) }
    const claims = {
      'states/db.service/m2': encodeUnitState({ ...state, machine: 'm2' }),
      'job/db.service/job-state': 'm2',
    }
    expect(grantsOf({ ...placed, ...claims })).toEqual(['m1 password@1'])
    expect(grantsOf({ ...unplaced, ...claims })).toEqual([])
  })

  it.each<[string, Keys]>([
    ['is inactive', { 'job/db.service/target-state': 'inactive' }],
    ['stays on a machine without its MachineLabel=', unitKeys('db.service', boundText(1, 'MachineLabel=role=db'))],
    ['belongs to no application', { 'job/db.service/app': undefined }],
    ['has copied its text from another application', { 'job/db.service/app': 'blog' }],
    ['names a secret that is not in its set', unitKeys('db.service', `${boundText(1)}Secret=other@1\n`)],
  ])('goes nowhere if the unit %s', (_, keys) => expect(grantsOf({ ...placed, ...keys })).toEqual([]))

  it('needs a label from the API for --only, whatever metadata the machine claims', () => {
    const limited = { ...placed, ...unitKeys('db.service', boundText(1, 'SecretOnly=role=db')) }
    expect(grantsOf(limited)).toEqual([])
    expect(grantsOf({ ...limited, 'machines/m1/metadata/role': 'web' })).toEqual([])
    expect(grantsOf({ ...limited, 'machines/m1/metadata/role': 'db' })).toEqual(['m1 password@1'])
  })
})

describe('the secret of a global unit', () => {
  const everywhere = unitKeys('edge.service', boundText(1, 'Global=true'))
  const updatedOnM2 = machineTextKeys('edge.service', 'm2', boundText(2, 'Global=true'))

  it('goes only to the machines that may run the unit', () => {
    const keys = unitKeys('edge.service', boundText(1, 'Global=true', 'MachineMetadata=role=web'))
    expect(grantsOf(keys)).toEqual(['m2 password@1'])
  })

  it('follows the MachineLabel= of the text that an update gives a machine', () => {
    const updated = {
      ...everywhere,
      ...machineTextKeys('edge.service', 'm2', boundText(2, 'Global=true', 'MachineLabel=edge=true')),
    }
    expect(grantsOf(updated)).toEqual(['m1 password@1'])
    expect(grantsOf({ ...updated, 'machines/m2/metadata/edge': 'true' })).toEqual(['m1 password@1', 'm2 password@2'])
  })

  it('stays granted while a machine is not registered', () =>
    expect(grantsOf({ ...everywhere, 'machines/m2/object': undefined })).toEqual(['m1 password@1', 'm2 password@1']))

  it('goes nowhere while the unit is inactive, also beside another global unit', () => {
    const inactive = {
      ...unitKeys('old.service', boundText(2, 'Global=true')),
      'job/old.service/target-state': 'inactive',
      'machines/m2/object': undefined,
    }
    expect(grantsOf({ ...everywhere, ...inactive })).toEqual(['m1 password@1', 'm2 password@1'])
  })

  it('has on each machine the version that its text names during an update', () =>
    expect(grantsOf({ ...everywhere, ...updatedOnM2 })).toEqual(['m1 password@1', 'm2 password@2']))

  it('goes to the first machine of an update that adds it', () => {
    const before = unitKeys('edge.service', '[X-Fleet]\nGlobal=true\n')
    const missingText = { 'job/edge.service/text-m1': 'a'.repeat(40) }
    expect(grantsOf({ ...before, ...missingText, ...updatedOnM2 })).toEqual(['m2 password@2'])
  })

  it('is granted after those of scheduled units', () => {
    const scheduled = { ...unitKeys('web.service', boundText(2)), 'job/web.service/target': 'm2' }
    expect(grantsOf({ ...everywhere, ...scheduled })).toEqual(['m2 password@2', 'm1 password@1', 'm2 password@1'])
  })
})

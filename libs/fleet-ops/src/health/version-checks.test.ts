import type { FleetKnownMachine } from '@cluster/fleet-api'
import { expect, it } from 'vitest'
import { machinesById } from '../cluster/machine-label.ts'
import { versionNotes, versionProblems } from './version-checks.ts'

const machine = (id: string, more: Partial<FleetKnownMachine>): FleetKnownMachine => ({
  ...{ id, primaryIp: '', metadata: {}, state: 'up', units: 0 },
  ...more,
})

it('a machine that awaits its upgrade is a note, and one that lacks features in use is a problem', () => {
  const knownMachines = [
    machine('new', {}),
    machine('waiting', { versionSkew: 'behind' }),
    machine('member', { versionSkew: 'too-old' }),
    machine('agent', { versionSkew: 'too-old', role: 'agent' }),
  ]
  expect(versionNotes({ knownMachines })).toEqual(['New features wait for the upgrade of waiting'])
  expect(versionProblems({ knownMachines, machines: machinesById(knownMachines) })).toMatchObject([
    { code: 'too-old', about: 'member', isAgent: false },
    { code: 'too-old', about: 'agent', isAgent: true },
  ])
})

import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@cluster/prelude'
import type { UnitRuntimeState } from '@cluster/unit-manager'
import { expect, it, onTestFinished } from 'vitest'
import type { BusCall } from './bus.ts'
import { createLeftoverFinder } from './leftover-finder.ts'

const name = 'a.service'
const left = [{ unit: name, processes: [{ pid: 7, program: 'ledger' }] }]
const loaded = (state: Partial<UnitRuntimeState> = {}) =>
  new Map([[name, { loadState: 'loaded', activeState: 'inactive', subState: 'dead', hash: '', ...state }]])

/** A service whose control group has one process. */
function createMachine() {
  const folder = mkdtempSync(join(tmpdir(), 'leftovers-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const systemd = { activeState: 'inactive', processes: [['/a', 7, '/usr/bin/ledger --password secret']], calls: 0 }
  async function call({ member }: BusCall) {
    systemd.calls += 1
    return [member === 'GetUnitProcesses' ? systemd.processes : [[name, '', 'loaded', systemd.activeState, '']]]
  }
  const connection = () => ({ isOpen: () => true, close: () => undefined, call })
  return { folder, systemd, open: () => createLeftoverFinder(folder, connection, silentLogger) }
}

it.each<readonly [string, Partial<UnitRuntimeState>, unknown]>([
  ['is stopped', {}, left],
  ['has failed', { activeState: 'failed' }, left],
  ['runs', { activeState: 'active' }, []],
  ['is in a restart', { job: { kind: 'restart', result: 'running' } }, []],
])('the leftovers of a service that %s', async (_, state, expected) =>
  expect(await createMachine().open().find(loaded(state))).toEqual(expected),
)

it('the processes of a run that has just begun are no leftovers', async () => {
  const { systemd, open } = createMachine()
  systemd.activeState = 'activating'
  expect(await open().find(loaded())).toEqual([])
})

it('the process of an unloaded service is found until it ends, also by the next fleetd', async () => {
  const { folder, systemd, open } = createMachine()
  await open().beforeUnload(name)
  const next = open()
  expect(await next.find(new Map())).toEqual(left)
  systemd.processes = []
  expect([await next.find(new Map()), readdirSync(folder)]).toEqual([[], []])
})

it('systemd is asked once about each run that has left nothing', async () => {
  const { systemd, open } = createMachine()
  const finder = open()
  systemd.processes = []
  for (const invocationId of ['1', '1', '2', '2']) await finder.find(loaded({ invocationId }))
  expect(systemd.calls).toBe(2)
})

import { seededRandom, silentLogger, silentMeter } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { createFakeSystemd } from '@cluster/testing/internal'
import { expect, it } from 'vitest'
import { unitKeys, viewOf } from '../../test/secret-views.ts'
import { createFleetEvents } from '../events.ts'
import { createMemoryCheckpointStorage, openCheckpointer } from './checkpoint.ts'
import { createManagedUnits } from './managed-units.ts'
import { createSystemdStateCache } from './runtime-cache.ts'
import { createStepRunner } from './step-runner.ts'
import { lifecycleOfAdoptedUnit } from './target.ts'

const unit = 'job.timer'
const view = viewOf({ ...unitKeys(unit, '[Timer]\nOnCalendar=daily\n'), [`job/${unit}/target`]: 'm1' })
const hash = view.units.get(unit)?.hash ?? ''

it.each([
  ['for a handshake is started again', undefined, 'loaded'],
  ['for an operator stays stopped', '1', 'launched'],
])('if fleetd dies just after it has stopped a timer, one that it stopped %s', async (_, order, lifecycle) => {
  const clock = createManualClock()
  const storage = createMemoryCheckpointStorage()
  const open = () => openCheckpointer(storage, { machine: 'm1', bootId: 'b' }, silentLogger)
  const managed = createManagedUnits({})
  managed.dispatch(unit, { type: 'adopted', lifecycle: { kind: 'launched', hash, launchedHash: hash } })
  let adopted: string | undefined
  const stop = async (): Promise<void> => {
    const runtime = { loadState: 'loaded', activeState: 'inactive', subState: 'dead', hash }
    adopted = lifecycleOfAdoptedUnit(unit, runtime, (await open()).record(), false).kind
  }
  const units = { ...createFakeSystemd().open(), stop }
  const checkpointer = await open()
  const { run, writeCheckpoint } = createStepRunner({
    ...{ units, managed, checkpointer, clock },
    observed: { view: () => view, onChange: () => undefined },
    runtimeCache: createSystemdStateCache(units, clock, 10_000),
    events: createFleetEvents(silentLogger, silentMeter, clock),
    random: seededRandom(1),
    machine: () => ({ id: 'm1', metadata: {} }),
    onActed: () => undefined,
    onBackgroundStepEnded: () => undefined,
  })
  writeCheckpoint()
  await checkpointer.flushed()
  const step = { kind: 'stop', unit, reason: '', ...(order && { order }) } as const
  await run([step], view, new Map([[unit, { name: unit, hash, targetState: 'launched' }]]))
  expect(adopted).toBe(lifecycle)
})

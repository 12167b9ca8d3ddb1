/** The controllers of a machine that may become leader. They write only while it holds the engine lease. */
import type { ControllerFactory } from '../controller.ts'
import { runBlobCollector } from './collectors/blob-collector.ts'
import { createEventRecorder, runEventRetention } from './events/event-recorder.ts'
import { createNameWriter } from './names/name-writer.ts'
import { runAssignmentWriter } from './placement/assignments.ts'
import { createEngine } from './placement/engine.ts'
import { runMachineRecorder } from './placement/machine-records.ts'
import { runRefusalRecorder } from './placement/refusals.ts'
import { createRolloutController } from './rollout/controller.ts'
import { runGrantWriter } from './secrets/grant-writer.ts'
import { runKeeperLoop } from './secrets/keeper-loop.ts'

/** The engine, the rollout controller, the writers of events and machine records, and the loop that tells machines with `agent_view = slice` what to read. */
export const engineControllers: ControllerFactory = (context) => {
  if (context.config.engineDisabled) return []
  const eventRecorder = createEventRecorder(context)
  const engine = createEngine(context, eventRecorder.onTask)
  return [
    engine,
    createRolloutController(context, engine.holdsLease),
    createNameWriter(context, engine),
    eventRecorder,
    { run: (signal) => runEventRetention(context, signal) },
    { run: (signal) => runMachineRecorder(context, signal) },
    { run: (signal) => runRefusalRecorder(context, signal) },
    { run: (signal) => runAssignmentWriter(context, signal) },
    { run: (signal) => runGrantWriter(context, signal) },
    { run: (signal) => runBlobCollector(context, signal) },
    { run: (signal) => runKeeperLoop(context, signal) },
  ]
}

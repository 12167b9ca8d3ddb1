/** The controllers of a machine that may become leader. They write only while it holds the engine lease. */
import type { ControllerFactory } from '../controller.ts'
import { runAssignments } from './assignments.ts'
import { createEngine } from './engine.ts'

/** The engine and the writer of assignments. */
export const engineControllers: ControllerFactory = (context) => {
  const { engineDisabled, engineIntervalMs, brake } = context.config
  if (engineDisabled) return []
  const options = { ...context, machine: context.machine().id, registry: context.registry.engine }
  const engine = createEngine({ ...options, brake, intervalMs: engineIntervalMs })
  return [{ run: engine.run, close: engine.release }, { run: (signal) => runAssignments(options, signal) }]
}

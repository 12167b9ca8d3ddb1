/** The controllers of a machine that may become leader. They write only while it holds the engine lease. */
import type { ControllerFactory } from '../controller.ts'
import { runAssignmentWriter } from './assignments.ts'
import { createEngine } from './engine.ts'

/** The engine, and the loop that tells each machine with `agent_view = slice` which units to read. */
export const engineControllers: ControllerFactory = (context) =>
  context.config.engineDisabled
    ? []
    : [createEngine(context), { run: (signal) => runAssignmentWriter(context, signal) }]

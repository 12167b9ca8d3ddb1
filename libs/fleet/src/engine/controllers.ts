/** The controllers of a machine that may become leader. They write only while it holds the engine lease. */
import type { ControllerFactory } from '../controller.ts'
import { runAssignments } from './assignments.ts'
import { createEngine } from './engine.ts'

/** The engine and the writer of assignments. */
export const engineControllers: ControllerFactory = (context) =>
  context.config.engineDisabled ? [] : [createEngine(context), { run: (signal) => runAssignments(context, signal) }]

/** The controllers of a machine that may become leader. They write only while it holds the engine lease. */
import type { ControllerFactory } from '../controller.ts'
import { runAssignmentWriter } from './assignments.ts'
import { createEngine } from './engine.ts'
import { runMachineRecorder } from './machine-records.ts'

/** The engine, the writer of machine records, and the loop that tells machines with `agent_view = slice` what to read. */
export const engineControllers: ControllerFactory = (context) =>
  context.config.engineDisabled
    ? []
    : [
        createEngine(context),
        { run: (signal) => runMachineRecorder(context, signal) },
        { run: (signal) => runAssignmentWriter(context, signal) },
      ]

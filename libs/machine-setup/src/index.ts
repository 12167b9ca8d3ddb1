/**
 * The procedures that found, join, restore and repair a machine of a cluster. Each is a pure plan from observed facts to
 * steps or a refusal. `prepareSetup` observes and plans without changing anything, and `executeSetup` runs the steps.
 * @packageDocumentation
 */
export type { Facts, SetupRequest } from './facts.ts'
export type { Host } from './host.ts'
export { describeConfirmation, describeNotice, describeOutcome } from './outcome.ts'
export { planSetup } from './plan/setup.ts'
export { describeRefusal, refusalError } from './refusal.ts'
export { describeStep } from './step.ts'
export { executeSetup } from './system/execute.ts'
export { prepareSetup } from './system/observe.ts'

/**
 * Validates CoreOS `#cloud-config` user-data and plans how to apply it.
 *
 * `planCloudConfig(text)` returns the problems of a document, with lines and remedies, and the steps that apply it to a
 * machine. A document with an error has no steps, so that nothing is half-applied.
 * @packageDocumentation
 */

export { type AddressPlaceholder, addressEnvVariable, addressPlaceholders, type MachineAddresses } from './addresses.ts'
export type { CloudConfig, UnitCommand } from './fields.ts'
export type { CloudConfigFinding, FindingKind } from './finding.ts'
export { type ImplicitSteps, type ImplicitStepsInput, withImplicitSteps } from './implicit-steps.ts'
export { type CloudConfigPlan, planCloudConfig, type TargetMachineFacts } from './plan-cloud-config.ts'
export { listRequirements, type Requirement } from './requirements.ts'
export { mayHoldSecret, redactUrls } from './secrets.ts'
export { describeStep, type ProvisioningStep, type WriteFileStep } from './step.ts'
export { followStart, type JobOutcome, type StartProgress, type StartVerdict, type UnitStatus } from './unit-start.ts'
export type { UserDataKind } from './user-data.ts'

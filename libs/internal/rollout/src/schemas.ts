/**
 * The schemas of waits, causes, failures and refusals, for the store's codecs and the API. This entry does not load the planner.
 * These names may change in any release.
 * @packageDocumentation
 */
export { dataCopySchema, transferPhases } from './data/backup-record.ts'
export { dataFailureSchema, snapshotSchema } from './data/data-job.ts'
export { revisionCauseSchema, stepCauseSchema } from './facts/cause.ts'
export { fact, factUnion } from './facts/fact.ts'
export { instanceFailureSchema } from './facts/failure.ts'
export { rebootFacts } from './facts/reboot-event.ts'
export { refusalFacts } from './facts/refusal.ts'
export { stepWaitSchema, waitSchema } from './facts/wait.ts'

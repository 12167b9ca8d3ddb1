export { createModelKv, type ModelKv, type ModelKvOptions } from './fakes/model-kv.ts'
export { createManualClock, type ManualClock } from './manual-clock.ts'

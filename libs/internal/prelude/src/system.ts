/**
 * The real clock and random source. They have their own entry point because the rest of the package has no side
 * effects.
 * @packageDocumentation
 */
export { systemClock, timerMsMax } from './system-clock.ts'
export { allowManyListeners } from './system-listeners.ts'
export {
  createMemoryReleaser,
  type MemoryRuntime,
  memoryCheckIntervalMs,
  releaseMemoryWhenIdle,
} from './system-memory.ts'
export { systemRandom } from './system-random.ts'
export { waitForPendingYields, yieldToEventLoop } from './system-yield.ts'

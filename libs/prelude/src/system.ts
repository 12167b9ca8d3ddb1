/**
 * The real clock and random source. They have their own entry because the rest of the prelude is pure.
 * @packageDocumentation
 */
export { systemClock, timerMsMax } from './system-clock.ts'
export { allowManyListeners } from './system-listeners.ts'
export { systemRandom } from './system-random.ts'
export { yieldToEventLoop } from './system-yield.ts'

/**
 * Time and chance of this computer, behind the ports. Everything else here is pure: import this where a program begins, or
 * leave it to the defaults of the libraries that need it.
 * @packageDocumentation
 */
export { systemClock, timerMsMax } from './system-clock.ts'
export { systemRandom } from './system-random.ts'
export { yieldToEventLoop } from './system-yield.ts'

import { setFlagsFromString } from 'node:v8'

/**
 * Makes the V8 of Node 20 optimize a function after hundreds of calls instead of thousands. Much of a member's code runs
 * only once per write, in three threads that each compile it anew, and unoptimized it takes three times the CPU time. Later
 * versions of V8 do not have this flag, and have a mid-tier compiler (Maglev) for the same purpose.
 *
 * Call it after the start: code that runs only then is not worth optimizing, and a changed flag invalidates the code cache.
 */
export function lowerV8OptimizeThreshold(): void {
  if (process.versions.v8.startsWith('11.')) setFlagsFromString('--interrupt-budget=3000')
}

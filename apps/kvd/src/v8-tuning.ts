import { setFlagsFromString } from 'node:v8'

/**
 * Sets V8's flags for throughput. Call it after the start: code that runs only then is not worth optimizing, and a changed
 * flag invalidates the code cache.
 */
export function tuneV8(): void {
  if (process.versions.v8.startsWith('11.')) lowerOptimizeThreshold()
  else disablePretenuring()
}

/**
 * Makes the V8 of Node 20 optimize a function after hundreds of calls instead of thousands. Much of a member's code runs
 * only once per write, in three threads that each compile it anew, and unoptimized it takes three times the CPU time. Later
 * versions of V8 do not have this flag, and have a mid-tier compiler (Maglev) for the same purpose.
 *
 * With a lower budget, V8 optimizes before it has seen all shapes of a request, and must do it again. With 3,000, the
 * Kubernetes workload took about 6 % more CPU time, and the rates of puts and ranges differed by a few percent either way.
 */
function lowerOptimizeThreshold(): void {
  setFlagsFromString('--interrupt-budget=15000')
}

/**
 * Keeps finished gRPC calls out of the old generation. On Node 26, every stream survives a minor collection until its
 * constructor is optimized. V8 concludes that streams live long, and allocates parts of them in the old generation from
 * then on, which keeps the rest of each call alive too (docs/decisions/030-protobuf-and-grpc.md).
 */
function disablePretenuring(): void {
  setFlagsFromString('--no-allocation-site-pretenuring')
}

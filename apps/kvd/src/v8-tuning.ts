import { setFlagsFromString } from 'node:v8'

/**
 * Keeps finished gRPC calls out of the old generation. On Node 26, every stream survives a minor collection until its
 * constructor is optimized. V8 concludes that streams live long, and allocates parts of them in the old generation from
 * then on, which keeps the rest of each call alive too (docs/decisions/030-protobuf-and-grpc.md).
 *
 * Call it after the start, because a changed flag invalidates the code cache.
 */
export function disablePretenuring(): void {
  setFlagsFromString('--no-allocation-site-pretenuring')
}

/**
 * Frees the garbage of large bodies early. Node allocates up to four buffers for a received chunk,
 * outside the heap, where they do not fill the young generation. V8 then lets tens of megabytes pile up,
 * and frees them by full collections.
 */

const collectEveryBytes = 2 * 1024 * 1024
let countedBytes = 0

/** Counts a chunk, and runs a minor collection when one is due. Has no effect unless Node runs with `--expose-gc`. */
export function collectBodyGarbage(chunkBytes: number): void {
  countedBytes += chunkBytes
  if (countedBytes < collectEveryBytes) return
  countedBytes = 0
  globalThis.gc?.({ type: 'minor' })
}

/**
 * Frees the buffers of received bodies early. Node allocates up to four for each chunk, outside the heap, where they do not
 * fill the young generation. V8 then lets tens of megabytes pile up, and frees them by full collections.
 */

const collectEveryBytes = 2 * 1024 * 1024
let receivedBytes = 0

/** Counts a chunk, and runs a minor collection when one is due. Has no effect unless Node runs with `--expose-gc`. */
export function collectBodyGarbage(chunkBytes: number): void {
  receivedBytes += chunkBytes
  if (receivedBytes < collectEveryBytes) return
  receivedBytes = 0
  globalThis.gc?.({ type: 'minor' })
}

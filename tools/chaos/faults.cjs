/**
 * Loaded into each thread of a member (`--require`). It makes flushes slow and moves the wall clock, as the file in
 * `CHAOS_FAULTS` says. A kernel has one wall clock for all, and a frozen file system would outlive a run that is killed.
 */
const fs = require('node:fs')

const readFaults = () => JSON.parse(fs.readFileSync(process.env.CHAOS_FAULTS, 'utf8'))

const { fdatasyncSync } = fs
const nobodyWakes = new Int32Array(new SharedArrayBuffer(4))
fs.fdatasyncSync = (file) => {
  const startMs = performance.now()
  while (performance.now() - startMs < readFaults().flushMs) Atomics.wait(nobodyWakes, 0, 0, 10)
  fdatasyncSync(file)
}

if (require('node:worker_threads').isMainThread) {
  const { now } = Date
  let faults = readFaults()
  setInterval(() => {
    faults = readFaults()
  }, 200).unref()
  Date.now = () => now() + faults.clockMs
}

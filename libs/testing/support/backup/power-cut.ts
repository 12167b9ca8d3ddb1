/** Cuts the power during the swap of a restore. A test file that uses it calls `vi.mock('node:fs', { spy: true })`. */
import { renameSync } from 'node:fs'
import { onTestFinished, vi } from 'vitest'

const real = await vi.importActual<typeof import('node:fs')>('node:fs')

/** Makes one rename of the swap fail, after `taken` others. The swap's renames are those through a descriptor. */
export function cutPowerInSwap(taken: number, message = 'the power has failed'): void {
  let count = 0
  vi.mocked(renameSync).mockImplementation((from, to) => {
    if (String(from).startsWith('/proc/') && count++ === taken) throw new Error(message)
    real.renameSync(from, to)
  })
  onTestFinished(() => void vi.mocked(renameSync).mockReset())
}

import { expect, it } from 'vitest'
import { countGlobalUpdate } from '../src/rollout/global-unit.ts'

it('the update of a global unit costs the same writes and bytes per machine in a larger cluster', async () => {
  const [small, large] = [await countGlobalUpdate(10), await countGlobalUpdate(30)]
  expect(small.writes).toBeGreaterThan(30)
  expect(large.writes / 30).toBeLessThan((1.2 * small.writes) / 10)
  expect(large.bytes / 30).toBeLessThan((1.5 * small.bytes) / 10)
}, 300_000)

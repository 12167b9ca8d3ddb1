/** `npm run plant`: shows that the tests catch a planted bug for each promise. */
import { requireNeed } from './needs.mjs'
import { build, ensurePackages, handOver, runMain } from './prepare.mjs'

await runMain(async () => {
  const isCheck = process.argv.includes('--check')
  if (!isCheck) await requireNeed('tools')
  await ensurePackages()
  await build(isCheck ? ['@cluster/mutation'] : [])
  return handOver('tools/mutation/dist/plant.js', process.argv.slice(2))
})

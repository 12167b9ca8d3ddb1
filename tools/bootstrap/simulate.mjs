/** `npm run simulate`: runs of simulated clusters, each determined by its seed. */
import { build, ensurePackages, handOver, runMain } from './prepare.mjs'

await runMain(async () => {
  await ensurePackages()
  await build(['@cluster/simulate'])
  return handOver('tools/simulate/dist/simulate.js', process.argv.slice(2))
})

/** `npm run chaos`: three kvd in network namespaces, and everything that can happen to them. */
import { build, ensureLabPrograms, ensurePackages, handOver, labObstacles, runMain } from './prepare.mjs'

await runMain(async () => {
  await ensurePackages()
  if (labObstacles({ withEtcd: false }).length === 0) await ensureLabPrograms({ withEtcd: false })
  await build(['@cluster/chaos', '@cluster/kvd', '@cluster/kvctl'])
  return handOver('tools/chaos/dist/chaos.js', process.argv.slice(2))
})

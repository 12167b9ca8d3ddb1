/** `npm run vectors -- SET [DIR]`: runs a set of recorded cases against our code. */
import { build, ensureLabPrograms, ensurePackages, handOver, labObstacles, prepareLab, runMain } from './prepare.mjs'

/** The set that makes a network of its own. */
const labSet = 'flannel-lab'
/** Some of its cases are played on Debian's etcd. */
const withEtcd = true

await runMain(async () => {
  await ensurePackages()
  const args = process.argv.slice(2)
  const isLab = args[0] === labSet
  // What is missing there, and cannot be had, the set itself says.
  if (isLab && labObstacles({ withEtcd }).length === 0) await ensureLabPrograms({ withEtcd })
  if (args[0] === 'fleetctl-lab') await prepareLab()
  await build(['@cluster/vectors', '@cluster/kvd', '@cluster/kvctl', ...(isLab ? ['@cluster/flanneld'] : [])])
  return handOver('tools/vectors/dist/vectors.js', args)
})

/**
 * Runs the tests of all packages on the Node that the Debian package ships, or on this one if that does not start here.
 * The programs that tests start stay on this Node, so `npm test` covers both (docs/decisions/041-two-nodes-in-npm-test.md).
 */
import { spawnSync } from 'node:child_process'
import { needs } from './needs.mjs'
import { handOver, print, runMain } from './prepare.mjs'

await runMain(() => {
  const packageNode = `${needs['package-node'].bin}/node`
  const starts = spawnSync(packageNode, ['--version']).status === 0
  if (!starts)
    print(`not run: on the package's Node, which does not start on this host; Node ${process.version} stands in`)
  // Read by libs/testing/support/program-node.ts.
  process.env.CLUSTER_TEST_PROGRAM_NODE = process.execPath
  const args = ['run', '--config', 'tools/config/vitest.workspace.config.ts']
  return handOver('node_modules/vitest/vitest.mjs', args, starts ? packageNode : process.execPath)
})

/**
 * Runs the tests of all packages on the Node that the Debian package ships, or on this one if that cannot be had.
 * The programs that tests start stay on this Node, so `npm test` covers both (docs/decisions/041-two-nodes-in-npm-test.md).
 */
import { spawnSync } from 'node:child_process'
import { needs } from './needs.mjs'
import { handOver, print, repository, runMain } from './prepare.mjs'

await runMain(() => {
  const { bin, command, obstacles } = needs['package-node']
  // A failure, for example without a network, must not keep the tests from running.
  if (obstacles().length === 0) spawnSync(command, { shell: true, cwd: repository, stdio: 'inherit' })
  const packageNode = `${bin}/node`
  const starts = spawnSync(packageNode, ['--version']).status === 0
  if (!starts)
    print(`not run: on the package's Node, which this host cannot download or start; Node ${process.version} stands in`)
  // Read by libs/testing/support/program-node.ts.
  process.env.CLUSTER_TEST_PROGRAM_NODE = process.execPath
  const args = ['run', '--config', 'tools/config/vitest.workspace.config.ts']
  return handOver('node_modules/vitest/vitest.mjs', args, starts ? packageNode : process.execPath)
})

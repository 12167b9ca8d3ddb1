import assert from 'node:assert/strict'
import { connectFleetOps, type FleetOps } from '@cluster/fleet-ops'
import { simulateCluster } from '@cluster/testing'
import { deploy, follow } from './deploy.js'

if (process.argv.includes('--real')) {
  await using ops = await connectFleetOps()
  await main(ops)
} else {
  await using cluster = await simulateCluster({ machines: 3 })
  await main(cluster.ops)
}

async function main(ops: FleetOps) {
  const done = new AbortController()
  const following = follow(ops, 'example', done.signal)
  try {
    assert.equal(await deploy(ops, 'example', '/bin/sleep infinity'), true)
    assert.equal(await deploy(ops, 'example', '/nonexistent/web'), false)
    await ops.destroy('example/')
  } finally {
    done.abort()
    await following
  }
}

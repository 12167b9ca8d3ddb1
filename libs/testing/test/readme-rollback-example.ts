import { FleetOpsError } from '@cluster/fleet-ops'
import { simulateCluster } from '@cluster/testing'

const filesFor = (version = '') => ({
  'web@.service': `[Service]\nExecStart=/usr/bin/web-${version}\n[X-Fleet]\nReplicas=2\nPort=auto\nHealthCheck=http /\n`,
})

const cluster = await simulateCluster({ health: ({ text }) => (text.includes('web-v2') ? 'GET /: 500' : undefined) })
try {
  await cluster.ops.apply('shop', filesFor('v1'))
  await cluster.ops.apply('shop', filesFor('v2'))
} catch (error) {
  if (!(error instanceof FleetOpsError)) throw error
  console.log(error.code, error.revision, error.reason?.text)
} finally {
  await cluster.close()
}

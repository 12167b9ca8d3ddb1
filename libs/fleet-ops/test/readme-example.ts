import { connectFleetOps, FleetOpsError } from '@cluster/fleet-ops'

const filesFor = (command = '') => ({
  'web@.service': `[Service]\nExecStart=${command}\n\n[X-Fleet]\nReplicas=2\n`,
})

const ops = await connectFleetOps()
try {
  const shop = await ops.apply('shop', filesFor('/bin/sleep infinity'))
  console.log(`revision ${shop.revision}: ${shop.ready} of ${shop.size} ready`)
  await ops.apply('shop', filesFor('/nonexistent/web'))
} catch (error) {
  if (!(error instanceof FleetOpsError)) throw error
  console.log(`${error.code}: revision ${error.revision}: ${error.reason?.text}`)
  for (const line of error.log) console.log(line)
} finally {
  await ops.close()
}

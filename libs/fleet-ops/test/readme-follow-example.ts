import { connectFleetOps } from '@cluster/fleet-ops'

const ops = await connectFleetOps()
await ops.start('worker', '[Service]\nExecStart=/bin/sleep infinity\n')

for await (const { subject, fact } of ops.followEvents('worker', { signal: AbortSignal.timeout(60_000) })) {
  if (fact.kind !== 'placed') continue
  console.log(`${subject} has a machine`)
  break
}
await ops.destroy('worker')
await ops.close()

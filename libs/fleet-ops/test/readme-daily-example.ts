import { connectFleetOps } from '@cluster/fleet-ops'

const ops = await connectFleetOps()
const unit = '[Service]\nExecStart=/bin/sleep infinity\n\n[X-Fleet]\nReplicas=2\nCanary=1\n'
await ops.apply('blog', { 'blog@.service': unit })

const next = { 'blog@.service': unit.replace('infinity', '1000000') }
const plan = await ops.diff('blog', next)
console.log(`changes: ${plan.hasDifferences}, refusals: ${plan.refusals.length}`)
console.log((await ops.apply('blog', next)).state)
console.log((await ops.promote('blog')).state)
console.log(`revision ${(await ops.rollback('blog')).revision}`)
console.log(`${(await ops.scale('blog@', 3)).ready} ready`)

for (const { name, kind } of await ops.listUnits('blog/')) console.log(name, kind)
for (const { unit, message } of await ops.logs('blog/', { lines: 20, grep: 'error' })) console.log(unit, message)

await ops.destroy('blog')
await ops.close()

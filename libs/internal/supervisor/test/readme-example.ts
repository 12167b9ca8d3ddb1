import { createProcessUnitManager, endProcessSupervisor } from '@cluster/supervisor'
import { isActiveOrActivating, loadableUnit } from '@cluster/unit-manager'

// Unit files, their state and their logs are kept in this folder.
const directory = './my-units'
const units = await createProcessUnitManager({ directory })
const changes = units.changes()
await units.load('hello.service', loadableUnit('[Service]\nExecStart=/bin/sleep infinity\n'))
await units.reload()
await units.start('hello.service')
for await (const _names of changes) {
  const hello = (await units.list()).get('hello.service')
  if (hello === undefined || !isActiveOrActivating(hello)) continue
  console.log(`hello.service is ${hello.activeState} (${hello.subState})`)
  break
}
await units.close()

// The unit keeps running when this program ends. This stops it and the supervisor:
await endProcessSupervisor({ directory })

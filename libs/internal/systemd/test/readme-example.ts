import { openDbusUnitManager } from '@cluster/systemd'
import { isActiveOrActivating, loadableUnit } from '@cluster/unit-manager'

const units = await openDbusUnitManager()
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
await units.unload('hello.service')
await units.close()

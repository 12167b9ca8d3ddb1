import { createFakeSystemd } from '@cluster/testing/internal'
import { diagnose, loadableUnit } from '@cluster/unit-manager'

const text = '[Service]\nExecStart=/nonexistent/web\n'
const machine = createFakeSystemd()
const units = machine.open()
await units.load('web.service', loadableUnit(text))
await units.reload()
await units.start('web.service')

const web = (await units.list()).get('web.service')
console.log(web?.activeState, web?.result)
const reason = web && diagnose('web.service', text, web)
console.log(reason?.text)
console.log(reason?.line)
console.log(reason?.hint)

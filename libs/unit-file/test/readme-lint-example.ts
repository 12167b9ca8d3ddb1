import { checkUnit, fixUnit, lintReport, lintUnits, sarifLog } from '@cluster/unit-file'

const web = { path: 'web.service', text: '[Service]\nEnvironment=PORT=80\nExecStart=/usr/bin/web --port=$PORT\n' }
const timer = { path: 'backup.timer', text: '[Timer]\nOnCalendar=daily\n' }
for (const { path, id, severity, range, message } of lintUnits([web, timer])) {
  console.log(`${path}:${range.start.line}: ${severity} ${id}: ${message}`)
}
const { text, fixed } = fixUnit(web)
console.log(`${fixed.length} fixed: ${text.split('\n')[2]}`)

const { findings, omissions } = lintReport([web, timer], { systemdVersion: 247 })
console.log('SARIF', sarifLog(findings, { name: 'my-lint', version: '1.0' }, omissions).version)

const checked = checkUnit('web.service', [
  { path: 'web.service', text: `${text}[X-Fleet]\nGlobal=true\nMachineOf=db.service\n` },
])
console.log(checked.ok ? 'a cluster accepts it' : `${checked.error.message}: ${checked.error.remedy}`)

import { evaluateUnit, expandCommandArguments, renderMergedUnitFile } from '@cluster/unit-file'

const text = `[Unit]
Description=Greets %i on %H
[Service]
ExecStart=/bin/echo hello
ExecStart=
ExecStart=/bin/echo %i \${WHO} 5$$
Restart=alwyas
`
const dropIns = [{ path: '10-slow.conf', text: '[Service]\nRestartSec=5s\n' }]
const unit = evaluateUnit(text, { unitName: 'hello@Ada.service', dropIns, specifiers: { hostName: 'm1' } })

console.log(unit.loadState, unit.description, unit.settings.get('Service.RestartSec')?.[0])
for (const command of unit.commands.get('ExecStart') ?? []) {
  console.log(JSON.stringify(expandCommandArguments(command, new Map([['WHO', 'and friends']]))))
}
for (const { kind, line, text } of unit.messages) console.log(`${kind} in line ${line}: ${text}`)
console.log(renderMergedUnitFile(unit).trimEnd())

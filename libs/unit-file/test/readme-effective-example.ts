import { evaluateUnit, renderMergedUnitFile } from '@cluster/unit-file'

const text = `[Unit]
Description=Greets %i
[Service]
Environment="WHO=%i and friends"
ExecStart=/bin/echo hello
ExecStart=
ExecStart=/bin/echo hello \${WHO}
Restart=alwyas
`
const dropIn = { path: '10-slow.conf', text: '[Service]\nRestartSec=5s\n' }

const unit = evaluateUnit(text, { unitName: 'hello@Ada.service', dropIns: [dropIn] })
console.log(unit.loadState, unit.description, unit.environment[0])
for (const { kind, line, text } of unit.messages) console.log(`${kind} in line ${line}: ${text}`)
console.log(renderMergedUnitFile(unit))

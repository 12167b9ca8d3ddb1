import { escapeLiteralValue, lintUnit, renderCommandLine } from '@cluster/unit-file'

const text = `[Service]
ExecStart=${renderCommandLine(['/usr/bin/greet', '--to', 'Ada & co', 'pa$$word', '100%'])}
Environment=${escapeLiteralValue('Service', 'Environment', 'MOTTO=100% "up"')}
Restart=on-fail
`
console.log(text.trimEnd())
for (const { severity, range, remedy } of lintUnit({ path: 'greet.service', text })) {
  console.log(`${severity} in line ${range.start.line}: ${remedy}`)
}

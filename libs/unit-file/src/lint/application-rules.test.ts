import { expect, it } from 'vitest'
import { lintUnits } from './lint.ts'

const idsOf = (service: string, fleet: string): readonly string[] =>
  lintUnits([{ path: 'web@.service', text: `[Service]\n${service}\n[X-Fleet]\nReplicas=2\n${fleet}\n` }], {
    isExecutable: () => false,
  }).flatMap(({ id, severity }) => (severity === 'info' && id !== 'UF117' ? [] : [id]))

const files = `\${FLEET_FILES}`

it.each([
  [`ExecStart=/bin/web --port \${PORT} --admin=\${PORT_ADMIN_UI} $PORT_HTTP`, 'Port=http:auto admin-ui:90%i', []],
  [`ExecStart=/bin/sh -c 'web --port \${PORT} ${files}/a'`, 'Port=auto\nFile=a', []],
  [`ExecStart=/bin/web --port \${PORT}`, '', ['UF052']],
  [`ExecStart=/bin/web --port \${PORT_ADMIN}`, 'Port=auto', ['UF052']],
  [
    `ExecStart=${files}/run\nWorkingDirectory=${files}\nEnvironmentFile=${files}/env\nBindReadOnlyPaths=${files}/a:/a`,
    'File=run env a',
    [],
  ],
  [`ExecStart=${files}/run`, '', ['UF134']],
])('knows the variables of Port= and File= in %j with %j', (service, fleet, ids) => {
  expect(idsOf(service, fleet)).toEqual(ids)
})

import { expandSpecifiers } from '@cluster/unit-file'

const values = { unitName: 'db@shop.service', hostName: 'm1' }
for (const text of ['/backup/%H/%i', '%p runs as %n', '/var/log/journal/%m']) {
  const result = expandSpecifiers(text, values)
  console.log(result.ok ? result.value : `${result.error.kind}: ${result.error.message}`)
}

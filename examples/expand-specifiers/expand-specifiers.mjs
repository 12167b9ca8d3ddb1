// Prints where each instance of a template would write its backup, on each host.
import { expandSpecifiers } from '@cluster/unit-file'

const target = process.argv[2] ?? '/backup/%H/%p/%i.tar (from %f)'

for (const hostName of ['m1', 'm2']) {
  // As with `systemd-escape --path`, a dash in an instance stands for a slash; %f turns it back.
  for (const unitName of ['archive@srv-shop.service', 'archive@var-lib-wiki.service']) {
    const result = expandSpecifiers(target, { unitName, hostName })
    if (!result.ok) {
      console.error(result.error.message)
      process.exit(1)
    }
    console.log(result.value)
  }
}

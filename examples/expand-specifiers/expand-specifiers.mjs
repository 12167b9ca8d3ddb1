// Prints where each instance of a template would write its backup, on each host.
import { escapePath, expandSpecifiers } from '@cluster/unit-file'

const target = process.argv[2] ?? '/backup/%H/%p/%i.tar (from %f)'
const directories = ['/srv/shop', '/var/lib/my-wiki']

for (const hostName of ['m1', 'm2']) {
  for (const directory of directories) {
    // A path becomes an instance name as with `systemd-escape --path`, and %f turns it back.
    const unitName = `archive@${escapePath(directory)}.service`
    const result = expandSpecifiers(target, { unitName, hostName })
    if (!result.ok) {
      console.error(result.error.message)
      process.exit(1)
    }
    console.log(result.value)
  }
}

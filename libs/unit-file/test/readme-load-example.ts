import { createUnitTree, loadUnit } from '@cluster/unit-file'

const tree = createUnitTree([
  { path: '/usr/lib/systemd/system/db@.service', content: '[Service]\nExecStart=/usr/bin/db %i\n' },
  { path: '/etc/systemd/system/db@.service.d/user.conf', content: '[Service]\nUser=db-%i\n' },
  { path: '/etc/systemd/system/db@old.service', link: '/dev/null' },
])
for (const name of ['db@shop.service', 'db@old.service']) {
  const unit = loadUnit(tree, name)
  if (unit.ok)
    console.log(unit.value.loadState, unit.value.fragment, unit.value.evaluation?.settings.get('Service.User')?.[0])
}

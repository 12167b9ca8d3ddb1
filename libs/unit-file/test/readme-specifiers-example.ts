import {
  escapeName,
  escapePath,
  expandSpecifiers,
  instantiate,
  parseUnitName,
  unescapeName,
  unescapePath,
} from '@cluster/unit-file'

const unitName = instantiate('backup@.service', escapePath('/srv/my data'))
console.log(unitName, unescapePath('dev-sda'), unescapeName(escapeName('a b')))

for (const text of ['%p saves %f on %H', '/var/log/journal/%m']) {
  const result = expandSpecifiers(text, { unitName, hostName: 'm1' })
  console.log(result.ok ? result.value : `${result.error.kind}: ${result.error.message}`)
}

const name = parseUnitName('db@shop.service')
if (name.ok) console.log(name.value.kind, name.value.prefix, name.value.instance, name.value.type)

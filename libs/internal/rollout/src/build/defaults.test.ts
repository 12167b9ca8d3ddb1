import { readFleetSettings, readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { assert, expect, it } from 'vitest'
import { buildRevision } from './build-revision.ts'
import { createSourceTree } from './source-tree.ts'

it.each([
  ['', '', true, 'move'],
  ['', 'Global=true', true, 'restart'],
  ['', 'Sticky=no', true, 'move'],
  ['', 'Sticky=yes', false, 'on-failure'],
  ['', 'Sticky=yes\nGlobal=true', false, 'on-failure'],
  ['StateDirectory=db', '', false, 'on-failure'],
  ['StateDirectory=db', 'Global=true', false, 'on-failure'],
  ['StateDirectory=db', 'Sticky=no', false, 'move'],
  ['StateDirectory=db', 'Sticky=no\nGlobal=true', false, 'restart'],
  ['StateDirectory=db', 'Global=true\nAutoRollback=yes', true, 'on-failure'],
])(
  'a service with %j and %j is rolled back automatically: %s, and has Recover=%s',
  (data, fleet, autoRollback, recover) => {
    const files = createSourceTree({ 'db.service': `[Service]\nExecStart=/bin/db\n${data}\n[X-Fleet]\n${fleet}\n` })
    const built = buildRevision({ name: 'shop', files })
    assert(built.ok)
    const options = readOptionsOrEmpty(built.value.revision.groups[0]?.text ?? '')
    expect(readFleetSettings('db.service', options)).toMatchObject({ autoRollback, recover })
  },
)

import { expect, it } from 'vitest'
import { readBackupSettings } from './backup-settings.ts'
import { findKeysFollowedByRoot } from './data-places.ts'
import { describeUnit } from './describe-unit.ts'
import { readOptionsOrEmpty } from './read-options.ts'
import { readFleetSettings } from './settings.ts'

type Reader = (name: string, options: ReturnType<typeof readOptionsOrEmpty>) => object

const readers: readonly (readonly [string, Reader, string])[] = [
  ['the settings', readFleetSettings, '[X-Fleet]\nStartAfter=db-%i.service\n'],
  ['the backup settings', readBackupSettings, '[X-Fleet]\nBackupExclude=cache-%i\n'],
  ['the paths that root follows', findKeysFollowedByRoot, '[Service]\nEnvironmentFile=/srv/%i/env\n'],
  ['the traits', (name, options) => describeUnit({ name, options }), '[Service]\nStateDirectory=web-%i\n'],
]

it.each(readers)('each instance has its own result for %s if a specifier enters it', (_, read, text) => {
  const options = readOptionsOrEmpty(text)
  const first = read('web@1.service', options)
  expect(read('web@2.service', options)).not.toEqual(first)
  expect(read('web@1.service', options)).toBe(first)
})

it.each(readers)('all instances share one result for %s of a text without specifiers', (_, read, text) => {
  const options = readOptionsOrEmpty(text.replace('%i', 'all'))
  expect(read('web@2.service', options)).toBe(read('web@1.service', options))
})

it('a specifier in another key does not multiply the settings', () => {
  const options = readOptionsOrEmpty(
    '[Service]\nExecStart=/bin/web %i\n[X-Fleet]\nPort=auto\nMachineOf=db@%i.service\n',
  )
  expect(readFleetSettings('web@2.service', options)).toBe(readFleetSettings('web@1.service', options))
})

import { expect, it } from 'vitest'
import { mapFlag, pathFlag, quotedListFlag, secretFlag } from './flag-types.ts'

const help = 'what it is for'

it('splits lists at commas and cuts brackets, quotes and blanks off', () =>
  expect(quotedListFlag({ help, default: [] }).parse(' [ "http://a:1", "http://b:2" ],,')).toEqual({
    ok: true,
    value: ['http://a:1', 'http://b:2'],
  }))

it('reads maps; the last of equal keys counts', () => {
  const metadata = mapFlag({ help, default: new Map() })
  expect(metadata.parse('zone = a, disk=ssd,zone=b,')).toEqual({
    ok: true,
    value: new Map([
      ['zone', 'b'],
      ['disk', 'ssd'],
    ]),
  })
  expect(metadata.parse('zone').ok).toBe(false)
  expect(metadata.parse('=a').ok).toBe(false)
})

it('hides secrets and refuses NUL in paths', () => {
  const secret = secretFlag({ help }).parse('hunter2')
  expect(secret.ok && String(secret.value)).toBe('[secret]')
  expect(secret.ok && secret.value.reveal()).toBe('hunter2')
  expect(pathFlag({ help, default: '' }).parse('a\0b').ok).toBe(false)
})

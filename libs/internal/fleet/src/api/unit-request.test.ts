import { readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { describe, expect, it } from 'vitest'
import { validateUnitContent } from './unit-request.ts'

describe('a value that ends in a continuation', () => {
  const stored = '[Service]\nExecStart=/bin/a \\\n\nRestart=always\n'

  it.each([
    ['an empty line', stored],
    ['a comment and an empty line', '[Service]\nExecStart=/bin/a \\\n#  --verbose\n\nRestart=always\n'],
    ['an empty line, with CRLF', stored.replaceAll('\n', '\r\n')],
  ])('is accepted before %s, and the next option stays separate', (_, text) => {
    expect(validateUnitContent('a.service', readOptionsOrEmpty(text))).toMatchObject({
      ok: true,
      value: { text: stored },
    })
  })

  it('is refused without its line end, because it would swallow the next option', () => {
    const options = readOptionsOrEmpty(stored).map((option) => ({ ...option, value: option.value.trim() }))
    expect(validateUnitContent('a.service', options)).toMatchObject({ ok: false, error: { status: 400 } })
  })

  it.each(['\\', '\\\n', '\\\n;comment'])('is stored as one text at the end of a section: %j', (end) => {
    const options = [
      { section: 'Service', name: 'ExecStart', value: `/bin/a ${end}` },
      { section: 'Unit', name: 'After', value: 'b.socket' },
    ]
    expect(validateUnitContent('a.service', options)).toMatchObject({
      ok: true,
      value: { text: '[Service]\nExecStart=/bin/a \\\n\n\n[Unit]\nAfter=b.socket\n' },
    })
  })
})

import { describe, expect, it } from 'vitest'
import { fixUnits, lintUnit } from './lint.ts'

const found = (text: string) =>
  lintUnit({ path: 'x.service', text })
    .filter(({ id }) => id === 'UF018')
    .map(({ severity, range: { start }, message }) => `${severity} ${start.line}:${start.column} ${message}`)

const service = (...lines: readonly string[]): string => `[Service]\n${lines.join('\n')}\n`

describe('look-alike characters', () => {
  it.each([
    [
      'ExecStart=/bin/echo\u00a0hi',
      '2:20 a no-break space (U+00A0) is part of “/bin/echo\u00a0hi”: it only looks like a blank',
    ],
    [
      'ExecStart=/bin/sh -c \u201cecho hi\u201d',
      '2:22 a typographic quote (U+201C) is part of “\u201cecho”: it only looks like a quote',
    ],
    [
      'ExecStart=/bin/docker run \u2013rm img',
      '2:27 an en dash (U+2013) is part of “\u2013rm”: it only looks like a hyphen, or two',
    ],
    [
      'Environment=A=\u2018x\u2019',
      '2:15 a typographic quote (U+2018) is part of “A=\u2018x\u2019”: it only looks like a quote',
    ],
    [
      "ExecStart=/bin/sh -c 'ls\u00a0-l'",
      "2:25 a no-break space (U+00A0) is part of “'ls\u00a0-l'”: it only looks like a blank",
    ],
    ['User=we\u200bb', '2:8 a zero-width space (U+200B) is part of “we\u200bb”: it only looks like a blank'],
    [
      'Exec\u00adStart=/bin/true',
      '2:1 a soft hyphen (U+00AD) is part of “Exec\u00adStart”: it only looks like a blank',
    ],
  ])('%s is reported with character and column', (line, expected) => {
    expect(found(service(line))[0]).toBe(`warning ${expected}`)
  })

  it('are reported in requirements and section names too', () => {
    expect(found('[X-Fleet]\nMachineMetadata=disk=ssd\u00a0zone=a\n')[0]).toContain('2:25 a no-break space')
    expect(found('[X\u2011Fleet]\nGlobal=true\n')[0]).toContain('1:3 a no-break hyphen')
  })

  it.each([
    ['a description', '[Unit]\nDescription=\u201cBest\u201d \u2013 caf\u00e9\u00a0bar\n'],
    ['a quoted text for people', service('ExecStart=/bin/logger "It\u2019s done \u2013 \u201cfine\u201d"')],
    ['a comment', '# \u201cx\u201d\u00a0\n'],
    ['an apostrophe', service('ExecStart=/bin/echo It\u2019s')],
  ])('says nothing of %s', (_what, text) => expect(found(text)).toEqual([]))

  it('fixes unambiguous spaces and quotes, but not dashes', () => {
    const fixed = (line: string) => fixUnits([{ path: 'x.service', text: service(line) }]).files[0]?.text
    expect(fixed('ExecStart=/bin/sh -c \u201cecho hi\u201d')).toBe(service('ExecStart=/bin/sh -c "echo hi"'))
    expect(fixed('ExecStart=/bin/echo\u00a0hi')).toBe(service('ExecStart=/bin/echo hi'))
    const dashed = 'ExecStart=/bin/docker run \u2013rm img'
    expect(fixed(dashed)).toBe(service(dashed))
  })
})

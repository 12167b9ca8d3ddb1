import { fuzz } from '@cluster/testing/support/fuzz'
import { readOptions } from '@cluster/unit-file/internal'
import { expect } from 'vitest'
import { checkTargetState, readUnitRequest, validateUnitContent } from '../../src/api/unit-request.ts'

const put = (name: string, desiredState: string, ...options: readonly (readonly [string, string, string])[]): string =>
  `${name}\n${JSON.stringify({
    desiredState,
    options: options.map(([section, option, value]) => ({ section, name: option, value })),
  })}`

/** A line with the name in the URL, then the body of the PUT. */
fuzz(import.meta.url, {
  examples: [
    put(
      'a.service',
      'launched',
      ['Service', 'ExecStart', '/bin/sh -c "echo a; \\\n  echo b"'],
      ['Unit', 'After', 'b.socket'],
    ),
    put('web@1.service', 'loaded', ['Service', 'ExecStart', '/bin/x %i'], ['X-Fleet', 'Conflicts', 'web@*.service']),
    put('t.timer', 'inactive', ['Timer', 'OnCalendar', 'daily'], ['X-Fleet', 'MachineMetadata', '"az=x" "b=c"']),
    put('web@.service', ''),
  ],
  words: [
    '"',
    '{',
    '[',
    ']',
    ',',
    ':',
    'null',
    '\\n',
    '\\r',
    '\\\\',
    '\\u0000',
    '\\ud800',
    '\\u00a0',
    '#',
    ';',
    '[X]',
    '=',
    '%',
    '\n',
    '\xc3\xa9',
  ],
  check: (input) => {
    const [name = '', ...lines] = Buffer.from(input, 'latin1').toString().split('\n')
    const request = readUnitRequest(name, lines.join('\n'))
    if (!request.ok) return request.error.message.slice(0, 50)
    const { options, targetState } = request.value
    checkTargetState(name, targetState)
    const content = validateUnitContent(name, options)
    if (!content.ok) return content.error.message.replace(/".*/s, '')
    // What is stored is read as the same unit, by us and when it is sent again.
    const { text, hash, warnings } = content.value
    const read = readOptions(text)
    expect(read.ok).toBe(true)
    if (read.ok) expect(validateUnitContent(name, read.value)).toMatchObject({ ok: true, value: { text, hash } })
    return `${targetState} ${options.length} ${warnings.length}`
  },
})

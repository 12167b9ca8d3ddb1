/** The expectations are recorded: they are the files in the archive that `docker build` 28.2.2 (without BuildKit) sent for each `.dockerignore`. */
import { expect, it } from 'vitest'
import { convert } from './convert.ts'

const files = [
  '#a',
  '!b',
  'README-secret.rst',
  'README.rst',
  'a b',
  'a[1]',
  'man/a.rst',
  'man/deep/b.rst',
  'main.go',
  'src/lib/temp/x',
  'src/lib/y.go',
  'src/tempo.txt',
  'temp1',
  'temp22',
  'top.sqlite',
  'var/customers.sqlite',
  'é.txt',
]

const build = (own: Readonly<Record<string, string>>, options = {}) =>
  convert(
    'services: {a: {build: .}}',
    { ...Object.fromEntries(files.map((path) => [path, ''])), Dockerfile: 'FROM scratch', ...own },
    options,
  )

it.each<[string, string, { drops?: string[]; keeps?: string[] }]>([
  ['a comment', '#a\n# main.go', { drops: [] }],
  ['no comment after a space', ' #a', { drops: ['#a'] }],
  ['blank lines and spaces around a pattern', '\n  main.go  \n\t\n', { drops: ['main.go'] }],
  ['CR LF and a byte order mark', '﻿main.go\r\ntemp1\r\n', { drops: ['main.go', 'temp1'] }],
  ['a space in a name', 'a b', { drops: ['a b'] }],
  ['a directory', 'man', { drops: ['man/a.rst', 'man/deep/b.rst'] }],
  [
    'slashes at both ends',
    '/man/deep/\nvar/\n/main.go',
    { drops: ['man/deep/b.rst', 'main.go', 'var/customers.sqlite'] },
  ],
  ['a slash after a file', 'main.go/', { drops: ['main.go'] }],
  ['a name only at the top', 'y.go\na.rst', { drops: [] }],
  ['. and ..', './man/../src//lib/./temp\n/../main.go', { drops: ['main.go', 'src/lib/temp/x'] }],
  ['a path above the context', '../main.go', { drops: [] }],
  ['the pattern .', '.', { drops: [] }],
  ['the pattern /', '/', { drops: [] }],
  ['* one level down', '*/temp*', { drops: ['src/tempo.txt'] }],
  ['* two levels down', '*/*/temp*', { drops: ['src/lib/temp/x'] }],
  ['* at the top', '*.rst', { drops: ['README-secret.rst', 'README.rst'] }],
  ['* alone', '*', { keeps: [] }],
  ['?', 'temp?', { drops: ['temp1'] }],
  ['? and a character of two bytes', '?.txt', { drops: ['é.txt'] }],
  ['a class', 'temp[0-1]\n[l-n]ain.go', { drops: ['main.go', 'temp1'] }],
  ['a negated class', 'temp[^2]', { drops: ['temp1'] }],
  ['! in a class', 'temp[!2]2', { drops: ['temp22'] }],
  ['an escape', 'a\\[1\\]\n\\!b\n\\#a', { drops: ['#a', '!b', 'a[1]'] }],
  ['** as directories', '**/*.go', { drops: ['main.go', 'src/lib/y.go'] }],
  ['** before a name', '**/temp\n**/main.go', { drops: ['main.go', 'src/lib/temp/x'] }],
  ['** in the middle', 'man/**/*.rst', { drops: ['man/a.rst', 'man/deep/b.rst'] }],
  ['** at the end', 'src/**', { drops: ['src/lib/temp/x', 'src/lib/y.go', 'src/tempo.txt'] }],
  ['** after a prefix', 'te**', { drops: ['temp1', 'temp22'] }],
  ['** alone', '**', { keeps: [] }],
  ['** before a suffix', '**.sqlite', { drops: ['top.sqlite', 'var/customers.sqlite'] }],
  ['** before a pattern', '**.sql?te\n**y*.go', { drops: ['src/lib/y.go'] }],
  ['** inside a name', 'src**y.go\nman/**.rst', { drops: ['src/lib/y.go'] }],
  ['***', '***.rst', { drops: ['README-secret.rst', 'README.rst', 'man/a.rst', 'man/deep/b.rst'] }],
  ['an exception', '*.rst\n!README.rst', { drops: ['README-secret.rst'] }],
  ['the last match: an exclusion', '*.rst\n!README*.rst\nREADME-secret.rst', { drops: ['README-secret.rst'] }],
  ['the last match: an exception', '*.rst\nREADME-secret.rst\n!README*.rst', { drops: [] }],
  ['a space after !', '*.rst\n! README.rst', { drops: ['README-secret.rst'] }],
  ['an exception inside a directory', 'man\n!man/deep/b.rst', { drops: ['man/a.rst'] }],
  ['an exception with a slash', '*\n!/src/lib', { keeps: ['src/lib/temp/x', 'src/lib/y.go'] }],
  ['an exclusion inside an exception', '*\n!src\nsrc/lib/temp', { keeps: ['src/lib/y.go', 'src/tempo.txt'] }],
])(
  "a context has Docker's files with %s",
  (_, text, { drops = [], keeps = files.filter((path) => !drops.includes(path)) }) => {
    const { conversion } = build({ '.dockerignore': text })
    expect(conversion && files.filter((path) => conversion.shipped.includes(path))).toEqual(keeps)
  },
)

it.each([
  ['an open bracket', 'a['],
  ['a lone !', '!'],
  ['an empty class', 'a[]'],
  ['a backslash at the end', 'a\\'],
])('%s is refused, as by Docker', (_, text) =>
  expect(build({ '.dockerignore': `man\n${text}` }).errors).toEqual([expect.stringMatching(/^\.dockerignore:2: /)]),
)

it("the Dockerfile's own patterns take precedence", () => {
  const { conversion } = build({ '.dockerignore': 'temp1', 'Dockerfile.dockerignore': 'temp22' })
  expect(conversion?.shipped.filter((path) => path.startsWith('temp'))).toEqual(['temp1'])
})

// As the manual says, the last match decides. The recorded client does not search an excluded directory for such a pattern.
it('an exception with ** matches inside excluded directories, of which only the matches travel', () =>
  expect(build({ '.dockerignore': '*\n!**/y.go' }).conversion?.shipped).toEqual([
    '',
    '.dockerignore',
    'Dockerfile',
    'src/lib/y.go',
  ]))

it('patterns that cannot be read are not taken for none', () =>
  expect(build({ '.dockerignore': '*' }, { entries: { '.dockerignore': { sizeBytes: 2e6 } } }).errors).toEqual([
    expect.stringContaining('.dockerignore cannot be read'),
  ]))

it('an excluded file does not travel by way of a link', () => {
  const { conversion } = build({ '.dockerignore': 'var' }, { entries: { temp1: { realPath: 'var/customers.sqlite' } } })
  expect(conversion?.shipped.filter((path) => path.startsWith('temp'))).toEqual(['temp22'])
})

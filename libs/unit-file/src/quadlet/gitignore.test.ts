import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { createGitignore } from './gitignore.ts'

const files = [
  'a',
  'b ',
  '#c',
  '!d',
  'a.log',
  'x1',
  'xy',
  'lib/a',
  'lib/a.log',
  'lib/lib/b',
  'src/lib',
  'src/x/y/a.log',
]
const directories = ['lib', 'lib/lib', 'src', 'src/x', 'src/x/y']
const root = mkdtempSync(join(tmpdir(), 'gitignore-'))
const env = { PATH: process.env['PATH'], GIT_CONFIG_NOSYSTEM: '1' }

beforeAll(() => {
  execFileSync('git', ['init', '--quiet', root], { env })
  for (const file of files) {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeFileSync(join(root, file), '')
  }
})
afterAll(() => rmSync(root, { recursive: true }))

it.each(
  [
    ...[
      'a',
      '/a',
      'lib',
      'lib/',
      '/lib/',
      'lib/a',
      '*.log',
      '/*.log',
      'lib/*',
      'x?',
      '**/lib',
      'src/**',
      'src/**/a.log',
    ],
    ...[
      '**',
      'a**g',
      'x[0-9]',
      'x[!0-9]',
      'x[[:digit:]]',
      'x[',
      '#c',
      '\\#c',
      '\\!d',
      'a  ',
      'b\\ ',
      'a\r\nxy\r\n',
      '/',
    ],
    ...['*.log\n!lib/a.log', 'lib\n!lib/a', 'lib/*\n!lib/a', '*\n!*/\n!*.log', '!a\na'],
  ]
    .map((text) => [text, ''])
    .concat([
      ['*.log', '!a.log'],
      ['', '/a'],
      ['', 'lib/'],
      ['lib/', '!a'],
    ]),
)('ignores what git does, with %j at the top and %j in lib', (top = '', inner = '') => {
  const texts: Readonly<Record<string, string>> = { '.gitignore': top, 'lib/.gitignore': inner }
  for (const [path, text] of Object.entries(texts)) writeFileSync(join(root, path), text)
  const paths = [...files, ...directories]
  const { stdout } = spawnSync('git', ['check-ignore', '-z', '--stdin'], { cwd: root, env, input: paths.join('\0') })
  const isIgnored = createGitignore((path) => texts[path] ?? '', [])
  expect(paths.filter((path) => isIgnored(path, directories.includes(path)))).toEqual(
    String(stdout).split('\0').slice(0, -1),
  )
})

it.each([`${'*a'.repeat(40)}b`, `${'**/a*/'.repeat(20)}b/*`])(
  'answers for the pattern %s, which would backtrack',
  (text) => {
    const isIgnored = createGitignore((path) => (path === '.gitignore' ? text : ''), [])
    expect(isIgnored(`${'a/'.repeat(50)}${'a'.repeat(200)}`, false)).toBe(false)
  },
)

/** Every role and machine can read a shipped file, so one that may be private travels only if the user has named it. */
import { expect, it } from 'vitest'
import { convert } from './convert.ts'

const directory = {
  '.gitignore': 'notes/\n*.sql\n!schema.sql\n/dist\n',
  'app/.gitignore': 'local.json\n',
  '.git/info/exclude': 'scratch\n',
  Dockerfile: 'FROM scratch',
  ...Object.fromEntries(
    [
      ...[
        '.npmrc',
        '.yarn/cache',
        '.yarn/releases/a',
        'compose.prod.yaml',
        'notes/a',
        'dump.sql',
        'schema.sql',
        'scratch',
      ],
      ...['app/.htpasswd', 'app/local.json', 'app/main.js', 'dist/a/b.js', 'dist/.map', 'local.json'],
    ].map((path) => [path, path]),
  ),
}

function shippedBy(service: string, files: Readonly<Record<string, string>> = {}, options = {}) {
  const all: Readonly<Record<string, string>> = { ...directory, ...files }
  const result = convert(`services: {a: {${service}}}`, all, options)
  return { ...result, files: result.conversion?.shipped.filter((path) => path in all) }
}
const publicFiles = ['Dockerfile', 'app/main.js', 'local.json', 'schema.sql']

it.each(['build: .', 'image: a, volumes: [".:/a:ro"]', 'image: a, volumes: [".:/a"]'])(
  '%s leaves out hidden files, Compose files and what git ignores, with one warning',
  (service) =>
    expect(shippedBy(service)).toMatchObject({
      files: publicFiles,
      warnings: [expect.stringContaining(': .npmrc, .yarn, compose.prod.yaml, dist, dump.sql and 4 more')],
    }),
)

it('an exception of .dockerignore names a file for a build, unless it has a wildcard or names a directory above', () => {
  const { files, lines } = shippedBy('build: .', {
    '.dockerignore': '!.npmrc\n!.yarn/releases\n!dist\n!app\n!*.sql\n!**',
  })
  expect(files?.filter((path) => !publicFiles.includes(path))).toEqual([
    '.dockerignore',
    '.npmrc',
    '.yarn/releases/a',
    'dist/a/b.js',
  ])
  expect(lines('shop-a.build')).toEqual(expect.arrayContaining(['File=.npmrc', 'File=.yarn']))
})

it('a build gets no warning about the files that .dockerignore excludes', () =>
  expect(shippedBy('build: .', { '.dockerignore': '*\n!app/main.js' }).warnings).toEqual([]))

it('a mount names its path, and so all that git ignores with it', () =>
  expect(shippedBy('image: a, volumes: [./dist:/d:ro, ./app:/a:ro, ./app/.htpasswd:/a/.htpasswd:ro]').files).toEqual([
    'app/.htpasswd',
    'app/main.js',
    'dist/a/b.js',
  ]))

it('a writable directory is refused rather than copied in part', () =>
  expect(shippedBy('image: a, volumes: [./app:/a]').errors).toEqual([
    expect.stringContaining('app/.htpasswd, app/local.json'),
  ]))

it.each([
  ['.npmrc', []],
  ['notes/a', []],
  ['.yarn/cache', []],
  ['schema.sql', ['www/link']],
])('a link to %s ships %j', (realPath, files) =>
  expect(
    shippedBy('image: a, volumes: [./www:/w:ro]', { 'www/link': 'a' }, { entries: { 'www/link': { realPath } } }).files,
  ).toEqual(files),
)

it.each([
  ['deploy/shop/app/*.js', ['Dockerfile', 'local.json', 'schema.sql']],
  ['deploy/', publicFiles],
])('the pattern %s of the repository above the project leaves %j', (text, files) =>
  expect(shippedBy('build: .', {}, { outerIgnoreFiles: () => [{ pathBelow: 'deploy/shop', text }] }).files).toEqual(
    files,
  ),
)

/** Every role and machine can read a shipped file, so one that may be private travels only if the user has named it. */
import { describe, expect, it } from 'vitest'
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

describe.each(['build: d', 'image: a, volumes: ["./d:/d:ro"]', 'image: a, volumes: ["./d:/d"]'])(
  'with %s',
  (service) => {
    const files = { 'd/Dockerfile': 'FROM scratch' }

    it.each([
      ['a file that other users may not read', '', { privateAt: 'd/a' }, 'is private'],
      ['a private key', `-----BEGIN ${'PRIVATE'} KEY-----\nMIIE`, {}, 'holds a private key'],
      ['a link that leaves the project', '', { kind: 'unusable', why: 'it leaves' }, 'cannot be copied'],
    ])('%s is refused', (_, text, entry, message) =>
      expect(
        convert(`services: {a: {${service}}}`, { ...files, 'd/a': text }, { entries: { 'd/a': entry } }).errors,
      ).toEqual([expect.stringContaining(`./d/a ${message}`)]),
    )

    it('a private key in an installed package is shipped', () => {
      const path = 'd/node_modules/a/keys.js'
      const installed = { 'd/node_modules/a/package.json': '{}', [path]: `-----BEGIN ${'PRIVATE'} KEY-----\nMIIE` }
      expect(convert(`services: {a: {${service}}}`, { ...files, ...installed }).conversion?.shipped).toContain(path)
    })

    it('env files, the files of secrets and .git stay behind', () => {
      const yaml = `services: {a: {${service}, env_file: d/vars}}\nsecrets: {s: {file: d/pw}}`
      const others = { 'd/prod.env': 'A=1', 'd/vars': '', 'd/pw': 'a', 'd/.git/config': '', 'd/example.env': '' }
      expect(convert(yaml, { ...files, ...others }).conversion?.shipped).toEqual(['d', 'd/Dockerfile', 'd/example.env'])
    })
  },
)

it.each([
  ['', 2 ** 19, true],
  ['', 2 ** 19 + 1, false],
  [':ro', 2 ** 30, true],
])('a mount ./d:/d%s with two files of %i bytes is accepted: %s', (mode, sizeBytes, isAccepted) => {
  const entries = { 'd/a': { sizeBytes }, 'd/b': { sizeBytes } }
  const { errors } = convert(
    `services: {a: {image: a, volumes: ["./d:/d${mode}"]}}`,
    { 'd/a': '', 'd/b': '' },
    { entries },
  )
  expect(errors).toEqual(isAccepted ? [] : [expect.stringContaining('too large')])
})

it('a private file that is mounted writable is refused', () => {
  const yaml = 'services: {a: {image: a, volumes: ["./key:/key"]}}'
  expect(convert(yaml, { key: 'a' }, { entries: { key: { privateAt: 'key' } } }).errors).toEqual([
    expect.stringContaining('is private'),
  ])
})

it.each([
  ['a variable', { content: 'a=$A' }],
  ['a password', { content: 'password=sesame' }],
  ['environment', { environment: 'A' }],
  ['an env file', { file: '.env' }],
])('a config with %s is a secret', (_, c) => {
  const { conversion, secret } = convert(
    { services: { a: { image: 'a', configs: ['c'] } }, configs: { c } },
    { '.env': 'A=sesame' },
  )
  expect([...(conversion?.secrets.keys() ?? [])].map(secret).join()).toContain('sesame')
  expect([conversion?.shipped, conversion?.files.filter(({ text }) => text.includes('sesame'))]).toEqual([[], []])
})

it('a value of .env in dockerfile_inline is refused', () =>
  expect(convert('services: {a: {build: {dockerfile_inline: "FROM $A"}}}', { '.env': 'A=a' }).errors).toEqual([
    expect.stringContaining('pass them with args'),
  ]))

it.each(['.env', '.env.production', 'prod.env'])(
  'a mount of the env file %s is a secret, although no key reads it',
  (name) => {
    const { conversion } = convert(`services: {a: {image: a, volumes: ["./d/${name}:/e:ro"]}}`, {
      [`d/${name}`]: 'A=1',
    })
    expect([conversion?.shipped, conversion?.secrets.size]).toEqual([[], 1])
  },
)

it.each(['d/vars', 'd/pw', 'd/.env.local'])('an exception of .dockerignore does not let %s travel', (path) => {
  const yaml = 'services: {a: {build: ., env_file: d/vars}}\nsecrets: {s: {file: d/pw}}'
  const files = { Dockerfile: '', '.dockerignore': `!${path}`, 'd/vars': '', 'd/pw': '', 'd/.env.local': 'A=1' }
  expect(convert(yaml, files).conversion?.shipped).toEqual(['', '.dockerignore', 'Dockerfile', 'd'])
})

it.each([
  ['a private Dockerfile outside the context', 'build: {context: d, dockerfile: ../e/a}'],
  ['a private file of a saved image', 'image: "oci:./e"'],
])('%s is refused', (_, service) =>
  expect(
    convert(`services: {a: {${service}}}`, { 'd/a': '', 'e/a': '' }, { entries: { 'e/a': { privateAt: 'e' } } }).errors,
  ).toEqual([expect.stringContaining('./e/a is private')]),
)

it('a link does not bring back a file that .dockerignore excludes', () => {
  const files = { '.dockerignore': 'app/main.js', link: 'a' }
  const shipped = shippedBy('build: .', files, { entries: { link: { realPath: 'app/main.js' } } }).files
  expect(shipped).toEqual(['.dockerignore', 'Dockerfile', 'local.json', 'schema.sql'])
})

import { createHash } from 'node:crypto'
import { ok } from '@cluster/prelude'
import { describe, expect, it } from 'vitest'
import { splitIntoArchives } from './archive.ts'
import { createBlobCollector } from './blob-collector.ts'
import { buildRevision } from './build-revision.ts'
import { digestChunks } from './large-file.ts'
import type { SourceProblem } from './problem.ts'
import { createSourceTree, type SourceEntry, walkTree } from './source-tree.ts'

const sha256 = 'a'.repeat(64)
const sizeBytes = 2 ** 30
const huge: SourceEntry = {
  kind: 'file',
  sizeBytes,
  read: () => expect.unreachable('a large file is read whole'),
  stream: { digest: () => ok({ sha256, holdsPrivateKey: false }), readAt: () => undefined },
}
const container = (lines: string): string => `[Container]\nImage=docker.io/library/nginx:1\n${lines}\n`
const build = (files: Parameters<typeof createSourceTree>[0]) =>
  buildRevision({ name: 'shop', files: createSourceTree(files) })

it.each([
  ['File=', { 'a.service': '[Service]\nExecStart=/bin/a\n[X-Fleet]\nFile=big\n' }, 'a.service:4'],
  ['a read-only mount', { 'a.container': container('Volume=./big:/big:ro') }, 'a.container:3'],
  [
    'a build context',
    { 'a.build': '[Build]\nImageTag=localhost/a\nSetWorkingDirectory=./big\n', 'big/Containerfile': 'FROM scratch' },
    'a.build:3',
  ],
])('a large file of %s is named by its hash, and not held in memory', (_, files, place) => {
  const built = build({ ...files, 'big/file': huge })
  if (!built.ok) return expect.unreachable(JSON.stringify(built.error))
  const { revision, blobs, largeFiles } = built.value
  const { at } = largeFiles.get(sha256) ?? {}
  expect(revision.sources).toContainEqual({ path: 'big/file', sha256, sizeBytes })
  expect([blobs.has(sha256), `${at?.path}:${at?.line}`]).toEqual([false, place])
})

const key = `-----BEGIN ${'PRIVATE'} KEY-----\nMIIEvQ`

it('a large text with a private key is refused, but not a program that holds one', () => {
  const isAccepted = (start: string) =>
    build({ 'a.service': '[Service]\nExecStart=/bin/a\n[X-Fleet]\nFile=big\n', big: start.padEnd(2 ** 20 + 9) + key })
      .ok
  expect([isAccepted('text'), isAccepted('\x7fELF\0')]).toEqual([false, true])
})

describe.each([
  ['a small file', 1000, false],
  ['a large file', 2 ** 20 + 1, false],
  ['a file in an archive', 1000, true],
])('%s', (_, sizeBytes, isArchived) => {
  it.each([
    ['is uploaded', '', undefined, []],
    ['is refused if it holds a private key', key, undefined, [expect.stringContaining('private key')]],
    ['is refused if other users may not read it', '', 'lib', [expect.stringContaining('lib is private')]],
  ])('%s', (_, text, privateAt, messages) => {
    const problems: SourceProblem[] = []
    const read = () => ok(new TextEncoder().encode(text.padStart(sizeBytes)))
    const found = { path: 'lib/a', entry: { kind: 'file', sizeBytes, read, ...(privateAt && { privateAt }) } } as const
    const tree = createSourceTree({ [found.path]: found.entry })
    const [collector, at] = [createBlobCollector(tree, 'shop', problems), { path: 'a.service', line: 1 }]
    if (isArchived) collector.addArchives('lib', [found], at)
    else collector.addSource(found, at)
    expect(problems.map(({ message }) => message)).toEqual(messages)
  })
})

it('the abbreviated key in the README of a package is no private key', () => {
  const unit = '[Service]\nExecStart=/bin/a\n[X-Fleet]\nFile=node_modules\n'
  const isAccepted = (end: string) => build({ 'a.service': unit, 'node_modules/a/README.md': key + end }).ok
  expect([isAccepted('...'), isAccepted(`${'A'.repeat(58)}\n...`)]).toEqual([true, false])
})

describe.each([
  ['small', key],
  ['large', key.padStart(2 ** 20 + 1)],
])('a %s file with a private key', (_, text) => {
  const installed = {
    'a.service': '[Service]\nExecStart=/bin/a\n[X-Fleet]\nFile=.\n',
    'package.json': '{}',
    'node_modules/@a/b/package.json': '{}',
    'packages/own/package.json': '{}',
    'vendor/ssh-1.dist-info/RECORD': 'ssh/keys.py,sha256=a,1\r\nssh/test.pem,sha256=a,1\r\n',
    'vendor/own-1.dist-info/RECORD': 'own/tls.pem,sha256=a,1\r\n',
    'vendor/own-1.dist-info/direct_url.json': '{"dir_info": {}, "url": "file:///shop"}',
  }
  const bytes = new TextEncoder().encode(text)
  it.each([
    ['node_modules/@a/b/lib/keys.js', undefined, true],
    ['vendor/ssh/test.pem', undefined, true],
    ['vendor/ssh/__pycache__/keys.cpython-313.pyc', undefined, true],
    ['node_modules/@a/b/tls.pem', 'packages/own/tls.pem', false],
    ['node_modules/tls.pem', undefined, false],
    ['node_modules/.cache/tls.pem', undefined, false],
    ['vendor/ssh/test', undefined, false],
    ['vendor/own/tls.pem', undefined, false],
  ])('at %s, with the link target %s, is uploaded as part of a package: %s', (path, realPath, isUploaded) => {
    const built = build({
      ...installed,
      [path]: { kind: 'file', sizeBytes: bytes.length, read: () => ok(bytes), realPath },
    })
    expect(built.ok ? built.value.revision.sources.map((source) => source.path) : built.error).toContainEqual(
      isUploaded
        ? path
        : expect.objectContaining({ message: expect.stringContaining(`${path}: it holds a private key`) }),
    )
  })
})

it('a private key is found wherever the chunks are cut', () => {
  const bytes = new TextEncoder().encode(`${' '.repeat(300)}${key}${' '.repeat(300)}`)
  const expected = { sha256: createHash('sha256').update(bytes).digest('hex'), holdsPrivateKey: true }
  for (let at = 290; at < 350; at++) expect(digestChunks([bytes.subarray(0, at), bytes.subarray(at)])).toEqual(expected)
})

it('a new file changes at most two archives', () => {
  const files = Array.from({ length: 3000 }, (_, at) => ({ path: `lib/${at}.js`, content: new Uint8Array(1) }))
  const archivesOf = (all: typeof files) => splitIntoArchives(all).map((each) => each.map(({ path }) => path).join())
  const [before, after] = [archivesOf(files.slice(1)), archivesOf(files)]
  expect(before.length).toBeGreaterThan(5)
  expect(after.filter((each) => !before.includes(each)).length).toBeLessThanOrEqual(2)
})

it.each([
  [19_990, 'file'],
  [20_010, 'unusable'],
])('a directory with %i files ends with an entry of the kind %s', (length, kind) => {
  const tree = createSourceTree(Object.fromEntries(Array.from({ length }, (_, at) => [`lib/${at}`, ''])))
  expect(walkTree(tree, 'lib').at(-1)?.entry.kind).toBe(kind)
})

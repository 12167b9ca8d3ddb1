/** The script that ships files, run by a real shell. */
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { beforeEach, expect, it } from 'vitest'
import { readOptionsOrEmpty } from '../../src/fleet/read-options.ts'
import {
  fileWriterWarnings,
  type LocalFile,
  renderFileWriterService,
  renderSeedScript,
} from '../../src/quadlet/files-unit.ts'

let place = ''
beforeEach(() => {
  const directory = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/files-unit-`))
  place = `${directory}/shop`
  return () => fs.rmSync(directory, { recursive: true })
})

/** Runs the unit, and returns its warnings. */
function ship(files: Readonly<Record<string, string | LocalFile>>, named?: readonly string[]): readonly string[] {
  const found = Object.entries(files).map(([path, file]): [string, LocalFile] => [
    path,
    typeof file === 'string' ? { kind: 'file', bytes: Buffer.from(file) } : file,
  ])
  const input = readOptionsOrEmpty(renderFileWriterService(place, new Map(found), named))
    .filter(({ name }) => name === 'StandardInputData')
    .map(({ value }) => Buffer.from(value, 'base64'))
  const log = execFileSync('/bin/sh', ['-e'], { input: Buffer.concat(input), encoding: 'utf8', stdio: 'pipe' })
  return fileWriterWarnings(['warning: of an earlier run', ...log.replaceAll(`${place}/`, '').split('\n')])
}

const read = (path: string): string => fs.readFileSync(`${place}/${path}`, 'utf8')
const write = (path: string, text: string): void => fs.writeFileSync(`${place}/${path}`, text)
const list = (path = ''): readonly string[] => fs.readdirSync(`${place}/${path}`).sort()
const modeOf = (path: string): number => fs.statSync(`${place}/${path}`).mode & 0o7777
const conf = { kind: 'folder' } as const

it('writes files of any name and size, removes deleted ones, and keeps container data', () => {
  const odd = `-it's "5 %" of $HOME\\n\né`
  ship({})
  ship({ [odd]: odd.repeat(8000), 'old.html': '' })
  expect(read(odd)).toBe(odd.repeat(8000))
  write('data', 'of a container')
  expect(ship({ 'new.html': '' })).toEqual([])
  expect(list()).toEqual(['data', 'new.html'])
})

it('delivers bytes, modes, hidden files and empty directories, and later changes of a mode', () => {
  const bytes = Buffer.from(Array.from({ length: 4000 }, (_, index) => index % 256))
  const files = { '.': conf, 'a/b/.htaccess': 'x', empty: { ...conf, mode: 0o1777 } }
  ship({ ...files, run: { kind: 'file', bytes, mode: 0o755 } })
  expect(fs.readFileSync(`${place}/run`)).toEqual(bytes)
  expect(['run', 'a/b', 'a/b/.htaccess', 'empty'].map(modeOf)).toEqual([0o755, 0o755, 0o644, 0o1777])
  ship({ ...files, run: { kind: 'file', bytes, mode: 0o444 }, empty: conf })
  expect(['run', 'empty'].map(modeOf)).toEqual([0o444, 0o755])
})

it.runIf(process.getuid?.() === 0)('delivers owners, and keeps an owner that the application has set', () => {
  ship({ data: { ...conf, owner: '1000:1001' }, 'data/a': { kind: 'file', bytes: Buffer.of(), owner: '1000:1001' } })
  expect(['data', 'data/a'].map((path) => fs.statSync(`${place}/${path}`))).toMatchObject([
    { uid: 1000 },
    { gid: 1001 },
  ])
  fs.chownSync(`${place}/data`, 999, 999)
  ship({ data: { ...conf, owner: '1002:1002' } })
  expect(fs.statSync(`${place}/data`).uid).toBe(999)
})

it('keeps what the application changed or deleted, also when another file changes', () => {
  const files = { conf, 'conf/settings.ini': 'ours', 'conf/first-run': '', 'conf/other': '1' }
  ship(files)
  write('conf/settings.ini', 'theirs')
  fs.rmSync(`${place}/conf/first-run`)
  expect([...ship(files), ...ship({ ...files, 'conf/other': '2' })]).toEqual([])
  expect([list('conf'), read('conf/settings.ini'), read('conf/other')]).toEqual([
    ['other', 'settings.ini'],
    'theirs',
    '2',
  ])
})

it('keeps a file that changed on both sides, and warns until the command of the warning is run', () => {
  ship({ a: '1' })
  write('a', 'theirs')
  const warnings = ship({ a: '2' })
  expect(warnings).toEqual([expect.stringMatching(/^a was changed on this machine and stays; /)])
  expect([ship({ a: '2' }), list(), read('a')]).toEqual([warnings, ['a'], 'theirs'])
  execFileSync('/bin/sh', ['-c', /run on this machine: ([^;]*)/.exec(warnings.join())?.[1] ?? ''])
  expect([ship({ a: '2' }), read('a')]).toEqual([[], '2'])
})

it('replaces an empty directory by a submitted file, and keeps one with content until the command of the warning is run', () => {
  ship({ a: conf, b: conf })
  write('b/data', 'theirs')
  const files = { a: '1', b: '2' }
  const warnings = ship(files)
  expect(warnings).toEqual([expect.stringMatching(/^b is a directory with content /)])
  expect([read('a'), read('b/data')]).toEqual(['1', 'theirs'])
  execFileSync('/bin/sh', ['-c', /run on this machine: ([^;]*)/.exec(warnings.join())?.[1] ?? ''])
  const [, aside] = /^b was a directory, which is now (.*)/.exec(ship(files).join()) ?? []
  expect([read('b'), read(`${aside}/data`)]).toEqual(['2', 'theirs'])
  // The command counts once, and an earlier submission of a directory does not stand for it.
  for (const name of ['a', 'b']) {
    fs.rmSync(`${place}/${name}`)
    fs.mkdirSync(`${place}/${name}/new`, { recursive: true })
  }
  expect(ship({ a: '3', b: '3' })).toEqual(Array(2).fill(expect.stringContaining('is a directory with content')))
})

it('updates a file that a restore has set back to an earlier submission', () => {
  for (const a of ['1', '2', '3']) ship({ a })
  write('a', '1')
  expect([ship({ a: '3' }), read('a')]).toEqual([[], '1'])
  expect([ship({ a: '4' }), read('a')]).toEqual([[], '4'])
})

it('keeps a file that the application made first, and a changed one that is no longer submitted', () => {
  ship({ a: '1' })
  for (const name of ['a', 'b']) write(name, 'theirs')
  expect(ship({ b: '1' })).toEqual([expect.stringMatching(/^a is no longer/), expect.stringMatching(/^b was changed/)])
  expect([read('a'), read('b')]).toEqual(['theirs', 'theirs'])
})

it.each(['conf', ''])('writes a fresh copy after an operator has removed "%s"', (path) => {
  const files = { conf, 'conf/a': '1' }
  ship(files)
  fs.rmSync(`${place}/${path}`, { recursive: true })
  ship(files)
  expect(read('conf/a')).toBe('1')
})

it('follows no link that a container has made', () => {
  ship({ conf, 'conf/a': '1', 'conf/sub/b': '1', 'conf/sub/c': '1' })
  fs.rmSync(`${place}/conf/a`)
  fs.renameSync(`${place}/conf/sub`, `${place}/../etc`)
  fs.symlinkSync(`${place}/../etc/b`, `${place}/conf/a`)
  fs.symlinkSync(`${place}/../etc`, `${place}/conf/sub`)
  const warnings = ship({ conf, 'conf/a': '2', 'conf/sub': { ...conf, mode: 0o777 }, 'conf/sub/b': '2' })
  expect([read('../etc/b'), read('../etc/c'), modeOf('../etc')]).toEqual(['1', '1', 0o755])
  expect(warnings).toHaveLength(2)
})

it.each(['site/in', 'site/in/deep'])('fails if a link has replaced the mount source %s or its parent', (source) => {
  ship({ site: conf, 'site/other': '' })
  fs.symlinkSync('/', `${place}/site/in`)
  const input = renderSeedScript(place, new Map([[source, conf]]))
  const message = `${place}/site/in is a symbolic link`
  expect(() => execFileSync('/bin/sh', ['-e'], { input, stdio: 'pipe' })).toThrow(message)
  expect(() => ship({ site: conf, [source]: conf }, ['site', source])).toThrow(message)
})

it('reads no file through a link that appears after the test for links', () => {
  ship({ conf, 'conf/a': '1' })
  write('../secret', 'secret')
  const race = `function [ { builtin [ "$@" || return; test "$*" != '! -L ./a ]' || ln -sf ../../secret a; }\n`
  const found = new Map<string, LocalFile>([
    ['conf', conf],
    ['conf/a', { kind: 'file', bytes: Buffer.from('2') }],
  ])
  const input = Buffer.concat([Buffer.from(race), renderSeedScript(place, found)])
  const log = execFileSync('bash', ['-e'], { input, encoding: 'utf8', stdio: 'pipe' })
  expect(read('conf/a')).toBe('secret')
  expect(log).not.toContain(hash('sha256', 'secret'))
})

it('lets units that share a directory seed their own mounts, and remove only their own files', () => {
  const seed = (mount: string, name: string): void => {
    const found = new Map<string, LocalFile>([
      [mount, conf],
      [`${mount}/${name}`, { kind: 'file', bytes: Buffer.of() }],
    ])
    execFileSync('/bin/sh', ['-e'], { input: renderSeedScript(place, found) })
  }
  seed('web', 'old')
  seed('db', 'init')
  seed('web', 'new')
  expect([list('web'), list('db')]).toEqual([['new'], ['init']])
})

it('lists the files of a writable mount that have changed on both sides, until their checksums are recorded', () => {
  const seed = (text: string): string => {
    const input = renderSeedScript(place, new Map([['a b', { kind: 'file', bytes: Buffer.from(text) }]]))
    execFileSync('/bin/sh', ['-es', `${place}.list`], { input })
    return fs.readFileSync(`${place}.list`, 'utf8')
  }
  expect(seed('1')).toBe('')
  write('a b', 'theirs')
  const [, checksum, record = '', path] = /^(\S+) (\S+) (.*)\n$/.exec(seed('2')) ?? []
  expect(path).toBe(`${place}/a b`)
  fs.appendFileSync(record, `${checksum}\n`)
  expect([seed('2'), read('a b')]).toEqual(['', '2'])
})

it('a clone without the files of a writable mount removes none of them', () => {
  const seed = (name: string): void => {
    const found = new Map<string, LocalFile>([
      ['uploads', conf],
      [`uploads/${name}`, { kind: 'file', bytes: Buffer.of() }],
    ])
    execFileSync('/bin/sh', ['-e'], { input: renderSeedScript(place, found) })
  }
  seed('a.jpg')
  seed('.gitkeep')
  expect(list('uploads')).toEqual(['.gitkeep', 'a.jpg'])
})

/** Node's debugging features are off in every program. */
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { programHeader } from '../../config/program-header.ts'

const folder = fs.mkdtempSync(join(tmpdir(), 'cluster-runtime-'))
afterAll(() => fs.rmSync(folder, { recursive: true }))
const repository = join(import.meta.dirname, '../../..')
const filesIn = (path: string, suffix = ''): string[] =>
  fs.readdirSync(path).flatMap((name) => (name.endsWith(suffix) ? join(path, name) : []))

function run(text: string, variables = {}, command = './program.cjs') {
  fs.writeFileSync(join(folder, 'program.cjs'), text, { mode: 0o755 })
  const env = { PATH: dirname(process.execPath), ...variables }
  return spawnSync('/bin/sh', ['-c', command], { cwd: folder, env, encoding: 'utf8', timeout: 60_000 })
}
const header = programHeader('node', 'program')

it('every bundle of every app starts with the header', () => {
  const bundles = filesIn(join(repository, 'apps')).flatMap((app) => filesIn(join(app, 'dist'), '.cjs'))
  expect(bundles).not.toEqual([])
  const headerOf = (path: string): string => programHeader('node', basename(path, '.cjs'))
  expect(bundles.filter((path) => !fs.readFileSync(path, 'latin1').startsWith(headerOf(path)))).toEqual([])
})

it.each(['fleetd', 'fleet-dns', 'flanneld', 'kvd'])('%s can collect its garbage when it is idle', (name) => {
  expect(run(`${programHeader('node', name)}console.log(typeof globalThis.gc)`).stdout).toBe('function\n')
})

it('the bundles of fleetd are ASCII, which V8 keeps in one byte a character', () => {
  const texts = filesIn(join(repository, 'apps/fleetd/dist'), '.cjs').map((path) => fs.readFileSync(path, 'utf8'))
  expect(texts.flatMap((text) => text.split('\n')).filter((line) => /[\u0080-\uffff]/.test(line))).toEqual([])
})

it('SIGUSR1 opens no inspector, even before the first line of JavaScript', () => {
  // The signal starts the same server as `open`, which waits for the result.
  const open = "const inspector = require('node:inspector'); inspector.open(); console.log(inspector.url())"
  expect(run(header + open).stdout).toBe('undefined\n')
})

it('an inspector that has opened during the start of "node FILE" is closed, and SIGUSR1 is handled', () => {
  const print = "setImmediate(() => console.log(require('node:inspector').url(), process.listenerCount('SIGUSR1')))"
  expect(run(header + print, { NODE_OPTIONS: '--inspect=0' }, 'node program.cjs').stdout).toBe('undefined 1\n')
})

it('no variable of Node or OpenSSL reaches a program, also no future one, except those for CAs and proxies', () => {
  const names = ['NODE_OPTIONS', 'NODE_PATH', 'NODE_COMPILE_CACHE', 'NODE_V8_COVERAGE', 'NODE_TOMORROW', 'OPENSSL_CONF']
  const variables = Object.fromEntries(names.map((name) => [name, "--report-on-signal '\n* NODE_-"]))
  const print = 'console.log(Object.keys(process.env).filter((name) => /NODE|SSL/.test(name)).join(), process.argv[2])'
  const { stdout } = run(header + print, { ...variables, IFS: '_', NODE_USE_ENV_PROXY: '0' }, './program.cjs "a *"')
  expect(stdout).toBe('NODE_USE_ENV_PROXY a *\n')
})

it('a program dumps no core, and no memory to a handler that ignores the limit', () => {
  const print =
    "for (const name of ['limits', 'coredump_filter']) console.log(require('fs').readFileSync('/proc/self/' + name, 'utf8'))"
  const { stdout } = run(header + print, {}, 'ulimit -S -c "$(ulimit -H -c)"; ./program.cjs')
  expect(stdout).toMatch(/core file size +0 .*\n00000000\n/s)
})

it.each(['fleetd', 'kvd', 'etcd2', 'flanneld'])('%s is not the first victim of a lack of memory', (name) => {
  expect(fs.readFileSync(join(repository, `tools/package/files/${name}.service`), 'utf8')).toMatch(/^OOMScoreAdjust=-/m)
})

it('every shipped service forbids core dumps, and does not start Node past the header', () => {
  for (const path of filesIn(join(repository, 'tools/package/files'), '.service')) {
    expect(fs.readFileSync(path, 'utf8').match(/^LimitCORE=.*|\bnode\b/gm), path).toEqual(['LimitCORE=0'])
  }
})

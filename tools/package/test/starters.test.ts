/** The caches that shorten a start never run old code, and never keep a program from starting. */
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { compileFunction, Script, type ScriptOptions } from 'node:vm'
import { describe, expect, it, onTestFinished } from 'vitest'
import { renderSnapshotScript, snapshotPathOf, starterOf } from '../src/starters.ts'

const packagedFile = (name: string): string => fs.readFileSync(new URL(`../files/${name}`, import.meta.url), 'utf8')
const loader = packagedFile('load-cached.cjs')

function createFolder(): string {
  const folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'cluster-starter-')))
  onTestFinished(() => fs.rmSync(folder, { recursive: true }))
  return folder
}

/** A program of two bundles, whose starter runs in this process for a user whose home is the program's folder. */
function createProgram(name: string) {
  const home = createFolder()
  const user = process.geteuid?.() || 1000
  const write = (word: string): void => fs.writeFileSync(join(home, 'chunk.cjs'), `exports.word = () => '${word}'`)
  const main = "#!/bin/sh\nrequire('./chunk.cjs'); require('say')(require('./chunk.cjs').word())"
  fs.writeFileSync(join(home, `main-${name}.cjs`), main)
  write('old')
  const starter = starterOf(name, { node: 'node', snapshot: undefined, loader }) ?? ''

  /** @param until whether the program exits at once, or runs until its timers have fired */
  function run(until: 'exit' | 'timers', files: object = {}, meanwhile?: () => void) {
    const result = { said: '', cachesUsed: 0 }
    const callbacks = { exit: [] as (() => void)[], timers: [] as (() => void)[] }
    class CountingScript extends Script {
      constructor(source: string, options: ScriptOptions) {
        super(source, options)
        if (this.cachedDataRejected === false) result.cachesUsed += 1
      }
    }
    const modules: Record<string, unknown> = {
      say: (word: string) => Object.assign(result, { said: word }),
      'node:vm': { Script: CountingScript },
      'node:fs': { ...fs, writeFile: fs.writeFileSync, ...files },
      [`./main-${name}.cjs`]: {},
    }
    const scope = {
      __dirname: home,
      module: {},
      process: {
        geteuid: () => user,
        env: { HOME: home },
        on: (_: string, end: () => void) => callbacks.exit.push(end),
      },
      setTimeout: (fire: () => void) => ({ unref: () => callbacks.timers.push(fire) }),
      require(id: string) {
        if (id.startsWith('./')) result.said = 'loaded by Node'
        return modules[id] ?? createRequire(import.meta.url)(id)
      },
    }
    compileFunction(starter, Object.keys(scope))(...Object.values(scope))
    meanwhile?.()
    for (const callback of callbacks[until]) callback()
    return result
  }
  return { home, user, run, write, cache: join(home, '.cache/cluster/v8/chunk.cjs.v8') }
}

describe('the code cache', () => {
  it.each([
    ['fleetctl', 'exit', 2],
    ['fleetctl', 'timers', 2],
    ['fleetd', 'exit', 0],
    ['fleetd', 'timers', 2],
    ['fleetd-store-worker', 'timers', 2],
  ] as const)('after %s has run until its %s, the next start uses %i caches', (name, until, cachesUsed) => {
    const { run } = createProgram(name)
    expect(run(until)).toEqual({ said: 'old', cachesUsed: 0 })
    expect(run(until)).toEqual({ said: 'old', cachesUsed })
  })

  it.each([
    ['fleetctl', 1],
    ['fleetd', 3],
  ])('of %s is written by its first %i starts, and by no later one', (name, count) => {
    const { run, cache } = createProgram(name)
    const written: string[] = []
    const writeFile = (path: string, content: Buffer): void => {
      written.push(path)
      fs.writeFileSync(path, content)
    }
    for (let start = 0; start < 5; start++) run('timers', { writeFile })
    expect(written.filter((path) => path === cache)).toHaveLength(count)
  })

  it('never runs old code, even if the new code has the same length', () => {
    const { run, write } = createProgram('fleetctl')
    run('exit')
    write('new')
    expect(run('exit')).toEqual({ said: 'new', cachesUsed: 1 })
  })

  it('is left alone if another thread has saved it in the meantime', () => {
    const { run, cache } = createProgram('fleetd-store-worker')
    run('timers', {}, () => fs.writeFileSync(cache, 'of the first thread'))
    expect(fs.readFileSync(cache, 'utf8')).toBe('of the first thread')
  })

  it.each([
    ['empty', () => Buffer.alloc(0)],
    ['truncated', (content: Buffer) => content.subarray(0, -8)],
    ['overwritten', (content: Buffer) => content.fill(0xff, 64)],
  ])('is replaced if it is %s', (_, damage) => {
    const { run, cache } = createProgram('fleetctl')
    run('exit')
    fs.writeFileSync(cache, damage(fs.readFileSync(cache)))
    expect(run('exit')).toEqual({ said: 'old', cachesUsed: 1 })
    expect(run('exit').cachesUsed).toBe(2)
  })

  it.each([
    ['mkdirSync', 'exit', 'loaded by Node'],
    ['writeFileSync', 'exit', 'old'],
    ['writeFile', 'timers', 'old'],
  ] as const)('is not needed: a program runs although %s fails', (call, until, said) => {
    const fail = (): never => {
      throw new Error('no space left on device')
    }
    expect(createProgram('fleetctl').run(until, { [call]: fail }).said).toBe(said)
  })

  it.each([
    ['', 'the user', 0o755, true],
    ['', 'another user', 0o755, false],
    ['/.cache', 'the user', 0o775, false],
    ['/.cache/cluster/v8', 'the user', 0o1777, false],
  ])('if ~%s belongs to %s and has the mode %i, the compile cache is used: %s', (place, owner, mode, expected) => {
    const { run, home, user } = createProgram('fleetctl')
    run('exit')
    const uid = owner === 'the user' ? user : user + 1
    const lstatSync = (path: string) => (path === home + place ? { uid, mode } : fs.lstatSync(path))
    expect(run('exit', { lstatSync }).cachesUsed > 0).toBe(expected)
  })
})

describe.skipIf(process.platform !== 'linux')('the start-up snapshot', () => {
  /** An installation whose Node writes its environment into a snapshot, and otherwise prints its arguments. */
  function install(check = 'exit 0') {
    const folder = createFolder()
    const [node, snapshot] = [join(folder, 'node'), join(folder, 'snapshot/1.blob')]
    const script = `case "$*" in *--build-snapshot*) export -p > "$3" ;; *--no-opt*) ${check} ;; *) echo "$*"; esac`
    fs.writeFileSync(node, `#!/bin/sh\n${script}\n`, { mode: 0o755 })
    fs.utimesSync(node, 1e9, 1e9)
    fs.mkdirSync(join(folder, 'snapshot'), { mode: 0o700 })
    fs.writeFileSync(join(folder, 'snapshot/0.blob'), 'of the previous Node')
    const make = renderSnapshotScript(packagedFile('make-snapshot'), node, snapshot)
    const { status } = spawnSync('sh', ['-c', `umask 077\n${make}`], { env: { ...process.env, SECRET: '1' } })
    function usesSnapshot(program: string): boolean {
      const starter = starterOf(program, { node, snapshot, loader }) ?? ''
      const env = { _snapshot: '--snapshot-blob=/tmp/other' }
      const { stdout } = spawnSync('/bin/sh', ['-c', starter, 'program'], { env, encoding: 'utf8' })
      expect(stdout).toMatch(/ program\n$/)
      return stdout.includes('--snapshot-blob')
    }
    return { node, snapshot, status, usesSnapshot, list: () => fs.readdirSync(join(folder, 'snapshot')) }
  }

  it('has nothing of the environment, replaces older ones, and serves the commands of all users', () => {
    const { snapshot, status, list, usesSnapshot } = install()
    expect([status, list()]).toEqual([0, ['1.blob']])
    expect(fs.readFileSync(snapshot, 'utf8')).not.toContain('SECRET')
    expect([snapshot, join(snapshot, '..')].map((path) => fs.statSync(path).mode & 0o777)).toEqual([0o644, 0o755])
    expect(['fleetctl', 'etcdctl', 'fleetd', 'flanneld'].map(usesSnapshot)).toEqual([true, true, false, false])
  })

  it('is not kept if Node refuses it under other flags', () => {
    const { status, list } = install('exit 14')
    expect([status, list()]).toEqual([14, []])
  })

  it.each<[string, (paths: { node: string; snapshot: string }) => void]>([
    ['is missing', ({ snapshot }) => fs.rmSync(snapshot)],
    ['was truncated', ({ snapshot }) => fs.truncateSync(snapshot, 1)],
    ['is older than Node', ({ node }) => fs.utimesSync(node, 2e9, 2e9)],
  ])('a command starts without a snapshot that %s', (_, damage) => {
    const installed = install()
    damage(installed)
    expect(installed.usesSnapshot('fleetctl')).toBe(false)
  })

  it('has another path for each build of Node, and none if Node has its own', () => {
    const pathOf = (library: string, hasSnapshot = false) =>
      snapshotPathOf({ hasSnapshot, files: new Map([['lib/libnode.so', Buffer.from(library)]]) })
    expect(pathOf('a')).not.toBe(pathOf('b'))
    expect(pathOf('a', true)).toBeUndefined()
  })
})

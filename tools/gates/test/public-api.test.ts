/** What the published libraries document, and what they install. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { describe, expect, it } from 'vitest'
import { createDocstringCheck } from './docstrings.ts'
import { libraries, publicEntries, publishedLibraries } from './libraries.ts'

const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8')
const findGaps = createDocstringCheck(read)

it.each(publishedLibraries)('$name documents every public export', (library) => {
  expect(publicEntries(library).flatMap(({ source }) => findGaps(source))).toEqual([])
})

describe('installing a library', () => {
  type Locked = { readonly link?: boolean; readonly resolved: string; readonly dependencies?: object }
  const locked: Readonly<Record<string, Locked>> = JSON.parse(read('package-lock.json')).packages

  /** The folder in which Node finds a dependency, by the lock file. */
  function locate(name: string, from: string): string {
    const folder = join(from, 'node_modules', name)
    const found = locked[folder]
    if (found !== undefined) return found.link ? found.resolved : folder
    if (from === '.') throw new Error(`package-lock.json lacks ${name}: run \`npm install\``)
    return locate(name, join(from, '..'))
  }

  /** The library itself, and the packages that npm installs with it. */
  function installedWith(name: string, from = '.', names = new Set<string>()): ReadonlySet<string> {
    if (names.has(name)) return names
    const folder = locate(name, from)
    const { dependencies = {} } = libraries.find((library) => library.name === name) ?? locked[folder] ?? {}
    names.add(name)
    for (const dependency of Object.keys(dependencies)) installedWith(dependency, folder, names)
    return names
  }

  const thatInstall = (dependency: string): readonly string[] =>
    publishedLibraries
      .filter(({ name }) => installedWith(name).has(dependency))
      .map(({ folder }) => folder.replace(/.*\//, ''))

  it.each(libraries.filter((library) => library.private))('never needs $name, which is private', ({ name }) => {
    expect(thatInstall(name), 'list it in devDependencies, so that it is bundled').toEqual([])
  })

  it.each([
    ['@cluster/scheduler', 5],
    ['@cluster/kv', 2],
    ['@cluster/raft', 2],
    ['@cluster/http', 4],
    ['@cluster/fleet-api', 8],
  ])('%s brings at most %i packages', (name, packagesMax) => {
    const names = [...installedWith(name)]
    expect(names.length, names.join(', ')).toBeLessThanOrEqual(packagesMax)
  })

  it.each([
    ['@cluster/pki', ['machine-setup', 'pki', 'trust']],
    ['@cluster/scheduler', ['fleet', 'fleet-ops', 'machine-setup', 'rollout', 'scheduler', 'testing']],
    ['dbus-next', ['systemd']],
    ['dns-packet', ['dns']],
    ['koffi', ['flannel', 'linux-net']],
    ['pino', []],
  ])('brings %s only for %j', (dependency, expected) => expect(thatInstall(dependency)).toEqual(expected))
})

describe('the check of docstrings', () => {
  const parts = `
    function fail(): never { throw new Error('no') }
    /** Parses. */
    export const parse = () => fail()
    /** Parses. @throws Error */
    export const parseOrThrow = () => fail()
    /** Tries. */
    export function attempt() { try { fail() } catch {} }`
  const gapsOf = (entry: string): readonly string[] =>
    createDocstringCheck((path) => (path === 'parts.ts' ? parts : entry))('entry.ts').map((gap) =>
      gap.replace(/\S+ /, ''),
    )

  it.each([
    ['export const a = 1', ['a: has no docstring']],
    ['/** The file. */\n\nexport type A = 1', ['A: has no docstring']],
    ['/** A. */\nexport type A = { run: () => void }', ['A.run: has no docstring']],
    ['/** A. */\nexport class A { run() {} #own() {} }', ['A.run: has no docstring']],
    [
      '/** A. */\nexport type A = { idleTimeout?: number }',
      ['A.idleTimeout: has no unit in its name or its docstring'],
    ],
    ['/** A. */\nexport type A = { timeoutMs: number\n/** In bytes. */ size: number }', []],
    ["export { parse as read } from './parts.ts'", ['read: can throw; name the error codes with @throws']],
    ["export { attempt, parseOrThrow } from './parts.ts'", []],
  ])('finds in %j: %j', (entry, gaps) => expect(gapsOf(entry)).toEqual(gaps))
})

/** What the published libraries export, document and install (docs/decisions/029-public-api.md). */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import glob from 'fast-glob'
import { describe, expect, it } from 'vitest'
import { createDocstringCheck } from './docstrings.ts'
import { declarationsOfReport, libraries, publicEntries, publishedLibraries } from './libraries.ts'

const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8')
const findGaps = createDocstringCheck(read)

it.each(libraries)('$name is private if and only if it is in libs/internal', (library) => {
  expect(library.private === true).toBe(library.folder.startsWith('libs/internal/'))
})

it.each(libraries.filter((library) => library.private))('$name has one entry point', ({ exports }) => {
  expect(exports).toEqual({ '.': { '@cluster/source': './src/index.ts' } })
})

describe.each(publishedLibraries)('$name', (library) => {
  const specifiers = publicEntries(library).map(({ specifier }) => specifier)
  const programs = [
    ...Array.from(read(`${library.folder}/README.md`).matchAll(/^```(?:ts|js)\n(.*?)^```/gms), ([, code = '']) => code),
    ...glob.sync('examples/**/*.{ts,mjs}', { cwd: projectRoot, ignore: ['**/node_modules/**'] }).map(read),
  ]
  const imports = programs.flatMap((code) =>
    Array.from(code.matchAll(/\{([^{}]*)\} from '(@cluster\/[^']*)'/g), ([, list = '', from = '']) => ({ list, from })),
  )

  it('publishes no entry that is for our own programs', () => {
    expect(specifiers.filter((specifier) => /\/(internal|support)\b/.test(specifier))).toEqual([])
  })

  it('has a README whose programs, like the examples, import only published entries', () => {
    const published = publishedLibraries.flatMap(publicEntries).map(({ specifier }) => specifier)
    expect(imports.map(({ from }) => from).filter((from) => !published.includes(from))).toEqual([])
  })

  it('exports what its README or an example imports, and the types that these names need', () => {
    const declarations = declarationsOfReport(read(`${library.folder}/api-report.md`))
    const needed = new Set(
      imports.filter(({ from }) => specifiers.includes(from)).flatMap(({ list }) => list.match(/\w+/g) ?? []),
    )
    // A function needs its error class, also where only its docstring names it. The loop visits the names that it adds.
    for (const { name, kind } of declarations) if (kind === 'class' && name.endsWith('Error')) needed.add(name)
    for (const name of needed)
      for (const { text } of declarations.filter((one) => one.name === name))
        for (const word of text.match(/\b[A-Z]\w*/g) ?? []) needed.add(word)
    const unused = declarations.filter(({ isExported, name }) => isExported && !needed.has(name))
    expect(
      unused.map(({ name }) => name),
      'show it in the README, or move it to src/internal.ts',
    ).toEqual([])
  })
})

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
    publishedLibraries.filter(({ name }) => installedWith(name).has(dependency)).map(({ folder }) => folder)

  it.each(publishedLibraries)('$name installs no other package of ours', ({ name }) => {
    const ours = [...installedWith(name)].filter((one) => one.startsWith('@cluster/'))
    expect(ours, 'list them in devDependencies: the build bundles them').toEqual([name])
  })

  it.each([
    ['@cluster/unit-file', 2],
    ['@cluster/scheduler', 2],
    ['@cluster/subnet', 2],
    ['@cluster/auth', 1],
    ['@cluster/kv', 1],
    ['@cluster/raft', 1],
  ])('%s brings at most %i packages', (name, packagesMax) => {
    const names = [...installedWith(name)]
    expect(names.length, names.join(', ')).toBeLessThanOrEqual(packagesMax)
  })

  it.each([
    ['@peculiar/x509', ['libs/pki']],
    ['dbus-next', []],
    ['koffi', []],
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

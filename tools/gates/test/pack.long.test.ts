/**
 * Each library as its user gets it: packed, installed from the tarballs alone by npm, then imported, required and
 * type-checked where it can reach nothing but what its own manifest names. It needs `npm run build` before: nx removes
 * each `dist` to restore it from its cache, and other tests use them meanwhile.
 */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { checkPackage, createPackageFromTarballData } from '@arethetypeswrong/core'
import { problemAffectsResolutionKind } from '@arethetypeswrong/core/problems'
import { threeFreePorts } from '@cluster/testing/support/free-port'
import { transformSync } from 'esbuild'
import { publint } from 'publint'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { run, runToEnd } from './run-program.ts'
import { projectRoot } from './workspace-copy.ts'

type Manifest = {
  readonly name: string
  readonly version: string
  readonly dependencies?: Readonly<Record<string, string>>
}

const manifest = (folder: string): Manifest => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))

const sources = readdirSync(join(projectRoot, 'libs')).map((name) => join(projectRoot, 'libs', name))
const libraries = sources.map(manifest)
const names = libraries.map(({ name }) => name)

let work: string

const node = (args: readonly string[], cwd: string): Promise<string> => run(process.execPath, args, cwd)
const installed = (path: string): string => join(projectRoot, 'node_modules', path)
const tarball = ({ name, version }: Manifest): string =>
  join(work, 'tarballs', `${name.replace('@', '').replace('/', '-')}-${version}.tgz`)
/** The folder of a user who depends on this library alone. */
const folderOf = (name: string): string => join(work, 'users', name)

/** One run of npm packs all libraries, and one installs the tarballs with everything that they need. */
async function installTarballs(): Promise<string> {
  mkdirSync(join(work, 'tarballs'))
  await run(
    'npm',
    ['pack', '--silent', '--ignore-scripts', '--pack-destination', join(work, 'tarballs'), ...sources],
    work,
  )
  const folder = join(work, 'everything')
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), '{ "name": "everything", "private": true }\n')
  await run('npm', ['install', '--prefer-offline', '--no-audit', '--no-fund', ...libraries.map(tarball)], folder)
  return join(folder, 'node_modules')
}

/** Moves each library into a folder of its own, beside links to the packages that its manifest names and no others. */
function setApart(modules: string): void {
  const home = (name: string): string => join(folderOf(name), 'node_modules', name)
  for (const name of names) {
    mkdirSync(dirname(home(name)), { recursive: true })
    renameSync(join(modules, name), home(name))
    writeFileSync(join(folderOf(name), 'package.json'), '{ "name": "user", "private": true, "type": "module" }\n')
  }
  for (const name of names)
    for (const dependency of Object.keys(manifest(home(name)).dependencies ?? {})) {
      const link = join(folderOf(name), 'node_modules', dependency)
      mkdirSync(dirname(link), { recursive: true })
      symlinkSync(names.includes(dependency) ? home(dependency) : join(modules, dependency), link)
    }
}

/** What a program in the folder of each user prints, all in one process: it is given the names and the folders. */
async function eachUser(type: 'module' | 'commonjs', program: string): Promise<Readonly<Record<string, unknown>>> {
  const file = join(work, type === 'module' ? 'each.mjs' : 'each.cjs')
  writeFileSync(file, program)
  return JSON.parse(await node(['--no-warnings', file, ...names.flatMap((name) => [name, folderOf(name)])], work))
}

let imported: Readonly<Record<string, unknown>>
let required: Readonly<Record<string, unknown>>

beforeAll(async () => {
  work = mkdtempSync(join(tmpdir(), 'cluster-pack-'))
  setApart(await installTarballs())
  for (const name of names) writeFileSync(join(folderOf(name), 'import.js'), `export * as library from '${name}'\n`)
  imported = await eachUser(
    'module',
    `const seen = {}
    for (let at = 2; at < process.argv.length; at += 2) {
      const [name, folder] = process.argv.slice(at)
      seen[name] = await import(folder + '/import.js').then(
        ({ library }) => Object.keys(library).length > 0, (error) => String(error))
    }
    console.log(JSON.stringify(seen))`,
  )
  required = await eachUser(
    'commonjs',
    `const { createRequire } = require('node:module')
    const users = []
    for (let at = 2; at < process.argv.length; at += 2) users.push(process.argv.slice(at, at + 2))
    const libraries = users.map(([name, folder]) => {
      try { return createRequire(folder + '/')(name) } catch (error) { return String(error) }
    })
    Promise.all(users.map(async ([name, folder], at) => {
      const { library } = await import(folder + '/import.js')
      const required = libraries[at]
      return [name, typeof required === 'string' ? required : Object.keys(library).every((key) => library[key] === required[key])]
    })).then((seen) => console.log(JSON.stringify(Object.fromEntries(seen))))`,
  )
})
afterAll(() => rmSync(work, { recursive: true, force: true }))

describe.each(libraries.map((library) => [library.name, library] as const))('%s', (name, library) => {
  it('can be imported, and says something', () => expect(imported[name]).toBe(true))

  it('can be required, and gives the same', () => expect(required[name]).toBe(true))

  it('brings its licence', () => {
    const licence = readFileSync(join(folderOf(name), 'node_modules', name, 'dist/LICENSE'), 'utf8')
    expect(licence).toBe(readFileSync(join(projectRoot, 'LICENSE'), 'utf8'))
  })

  it('is a package that publint finds nothing in', async () => {
    const packed = readFileSync(tarball(library))
    const { messages } = await publint({ pack: { tarball: new Uint8Array(packed).buffer }, strict: true })
    expect(messages).toEqual([])
  })

  it('resolves, with types, for everybody who uses ESM', async () => {
    const packed = createPackageFromTarballData(new Uint8Array(readFileSync(tarball(library))))
    const checked = await checkPackage(packed, { excludeEntrypoints: [/\/(contracts|support)\//] })
    if (!checked.types) throw new Error(`${name} has no types`)
    const kinds = ['node16-esm', 'bundler'] as const
    const problems = checked.problems.filter((problem) =>
      kinds.some((kind) => problemAffectsResolutionKind(problem, kind, checked)),
    )
    expect(problems).toEqual([])
  })
})

/** Compiles programs of strict users. */
async function typeCheck(files: readonly string[]): Promise<void> {
  const options = ['--noEmit', '--strict', '--target', 'es2023', '--module', 'nodenext', '--types', 'node']
  await node([installed('@typescript/native/bin/tsc'), ...options, '--typeRoots', installed('@types'), ...files], work)
}

const usesTypes = (name: string): string =>
  `import * as library from '${name}'
export const names: readonly string[] = Object.keys(library)
const missing: 'thisIsNotExported' extends keyof typeof library ? true : false = false
export { missing }
`

it('every library brings its types to a strict user', async () => {
  const fileOf = (name: string): string => join(folderOf(name), 'use.ts')
  for (const name of names) writeFileSync(fileOf(name), usesTypes(name))
  await typeCheck(names.map(fileOf))
})

describe.each(['scheduler', 'kv-server', 'unit-file'])('the first example of %s', (library) => {
  const readme = readFileSync(join(projectRoot, 'libs', library, 'README.md'), 'utf8')
  const [, program = '', between = '', printed = ''] =
    /```ts\n(.*?)```\n(.*?)\nprints\n\n```(?:text)?\n(.*?)```/s.exec(readme) ?? []
  /** A file that the README names and shows before the program runs. */
  const [, path = '', text = ''] = /`([^`]+)`\n\n```ini\n(.*?)```/s.exec(between) ?? []

  it('has fifteen lines at most, and imports that library alone', () => {
    expect(program.split('\n').filter((line) => line !== '').length).toBeLessThanOrEqual(15)
    const imports = [...program.matchAll(/ from '(.*)'$/gm)].map(([, name = '']) => name)
    expect(imports.filter((name) => !name.startsWith('node:'))).toEqual([`@cluster/${library}`])
  })

  it('compiles, and prints what the README says, from the tarballs alone', async () => {
    const folder = folderOf(`@cluster/${library}`)
    if (path !== '') writeFileSync(join(folder, path), text)
    writeFileSync(join(folder, 'first-example.ts'), program)
    await typeCheck([join(folder, 'first-example.ts')])
    writeFileSync(join(folder, 'first-example.js'), program)
    expect(await node(['first-example.js'], folder)).toBe(printed)
  })
})

it('the example of replica compiles, and runs with its worker threads from the tarballs alone', async () => {
  const readme = readFileSync(join(projectRoot, 'libs/replica/README.md'), 'utf8')
  const [, program = '', printed = ''] = /```ts\n(.*?)```.*?```text\n(.*?)```/s.exec(readme) ?? []
  const folder = folderOf('@cluster/replica')
  writeFileSync(join(folder, 'example.ts'), program)
  await typeCheck([join(folder, 'example.ts')])
  const before = `process.env.PORT = ${await threeFreePorts()}; process.once('worker', () => console.log('a worker'))`
  writeFileSync(join(folder, 'example.js'), transformSync(program, { loader: 'ts', banner: before }).code)
  expect(await node(['example.js'], folder)).toBe(`a worker\n${printed}`)
})

describe('the example programs, from the tarballs alone', () => {
  const examples = join(projectRoot, 'examples')
  const readme = (example: string): string => readFileSync(join(examples, example, 'README.md'), 'utf8')
  /** The arguments in its README, run in a copy of its folder among the scheduler's tarballs. */
  const runExample = (example: string) => {
    const folder = join(folderOf('@cluster/scheduler'), example)
    cpSync(join(examples, example), folder, { recursive: true })
    const [, args = ''] = /^node ([^>\n]*)/m.exec(readme(example)) ?? []
    return runToEnd(process.execPath, args.trim().split(' '), folder)
  }
  const printed = (example: string): string => /\nprints\n\n```text\n(.*?)```/s.exec(readme(example))?.[1] ?? 'nothing'

  it('ci-gate fails for units that would not fit, and says why', async () => {
    expect(await runExample('ci-gate')).toEqual({ code: 1, stdout: printed('ci-gate'), output: printed('ci-gate') })
  })

  it('capacity-report says how many more fit', async () => {
    const wanted = printed('capacity-report')
    expect(await runExample('capacity-report')).toEqual({ code: 0, stdout: wanted, output: wanted })
  })

  it('placement-svg draws the picture that its README shows', async () => {
    const drawn = readFileSync(join(examples, 'placement-svg/placement.svg'), 'utf8')
    expect(await runExample('placement-svg')).toEqual({ code: 0, stdout: drawn, output: drawn })
  })
})

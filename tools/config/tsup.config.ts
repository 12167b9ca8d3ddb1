/**
 * How every library is built: one ESM file for each of its `exports`, the types beside them, and the licence.
 *
 * A package of ours that the library imports but does not list in `dependencies` is bundled, with its types. That is
 * how a library uses a private package, or a small part of a large one (docs/decisions/029-public-api.md).
 */
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire, isBuiltin } from 'node:module'
import { dirname, join, relative, resolve } from 'node:path'
import { defineConfig, type Options } from 'tsup'

type Target = { readonly '@cluster/source'?: string; readonly types?: string; readonly default?: string }
type Manifest = {
  readonly name: string
  readonly exports: Readonly<Record<string, Target>>
  readonly dependencies?: object
  readonly peerDependencies?: object
}

const readManifest = (folder: string): Manifest => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
const repository = process.cwd().replace(/\/libs\/(internal\/)?[^/]+$/, '')
const manifest = readManifest('.')
const targets = Object.values(manifest.exports)
const installed = Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies })

const isInstalled = (specifier: string): boolean =>
  isBuiltin(specifier) || installed.some((name) => specifier === name || specifier.startsWith(`${name}/`))

const notInstalled = (specifier: string): string =>
  `${manifest.name} needs ${specifier}, which it cannot bundle: add its package to "dependencies"`

/** Keeps npm packages and lazily loaded files of bundled packages out, and fails if the library needs one after all. */
const bundleOnlyOurs: NonNullable<Options['esbuildPlugins']>[number] = {
  name: 'bundle-only-ours',
  setup({ onResolve, onEnd }) {
    onResolve({ filter: /./ }, ({ kind, path, importer }) => {
      if (kind === 'entry-point') return undefined
      if (!path.startsWith('.'))
        return path.startsWith('@cluster/') ? undefined : { path, external: true, sideEffects: false }
      // esbuild makes a chunk for every dynamic import, even for one in code that it drops.
      const isForeign = kind === 'dynamic-import' && relative('.', importer).startsWith('..')
      return isForeign ? { path: resolve(dirname(importer), path), external: true } : undefined
    })
    onEnd(({ metafile }) => ({
      errors: Object.values(metafile?.outputs ?? {})
        .flatMap(({ imports }) => imports)
        .filter(({ external, path }) => external && !isInstalled(path))
        .map(({ path }) => ({ text: notInstalled(path) })),
    }))
  },
}

/**
 * Modules that get a chunk of their own, with what they import. A user's bundler drops unused files, but cannot drop
 * tables that a used file builds at load. These are the parts of unit-file that placing plain data
 * with the scheduler needs.
 */
const splitPoints = manifest.name === '@cluster/unit-file' ? ['go-glob', 'fleet-name', 'requirements'] : []

export default defineConfig({
  entry: Object.fromEntries([
    ...targets.flatMap(({ default: built, '@cluster/source': source }) =>
      built && source ? [[built.slice('./dist/'.length, -'.js'.length), source]] : [],
    ),
    ...splitPoints.map((name) => [`split-${name}`, `src/fleet/${name}.ts`]),
  ]),
  format: 'esm',
  target: 'node20',
  sourcemap: true,
  clean: true,
  esbuildPlugins: [bundleOnlyOurs],
  esbuildOptions(options) {
    options.conditions = ['@cluster/source']
  },
  onSuccess: async () => {
    copyFileSync(join(repository, 'LICENSE'), 'dist/LICENSE')
    emitTypes()
  },
})

/** By the compiler itself, which takes a tenth of the time that a bundler of types takes; they are checked elsewhere. */
function emitTypes(): void {
  const emitted = 'dist/emitted'
  // The shared configuration finds the sources relative to the folder of this one.
  const config = {
    extends: join(repository, 'tools/config/tsconfig.types.json'),
    compilerOptions: { outDir: 'emitted' },
  }
  writeFileSync('dist/tsconfig.json', JSON.stringify(config))
  const compiler = createRequire(import.meta.url).resolve('@typescript/native/package.json')
  execFileSync(process.execPath, [compiler.replace('package.json', 'bin/tsc'), '-p', 'dist'], { stdio: 'inherit' })
  rmSync('dist/tsconfig.json')
  const copied = new Set<string>()
  for (const { types } of targets) if (types) copyTypes(join(emitted, relative('dist', types)), join(types), copied)
  rmSync(emitted, { recursive: true })
}

/** Copies a declaration file and those that it imports. The files of bundled packages go to `dist/bundled/NAME`. */
function copyTypes(from: string, to: string, copied: Set<string>): void {
  if (copied.has(to)) return
  copied.add(to)
  const imports = /(?<=^(?:import|export)\b.* from ['"]|^import ['"]|\bimport\(['"])[^'"]+/gm
  const text = readFileSync(from, 'utf8').replace(imports, (specifier) => {
    if (isInstalled(specifier)) return specifier
    if (specifier.startsWith('.')) {
      const file = specifier.replace(/\.[jt]s$/, '.d.ts')
      copyTypes(join(dirname(from), file), join(dirname(to), file), copied)
      return specifier
    }
    const [, name, subpath] = /^@cluster\/([^/]+)(.*)/.exec(specifier) ?? []
    const types = name && readManifest(join(repository, 'node_modules/@cluster', name)).exports[`.${subpath}`]?.types
    if (!name || !types) throw new Error(notInstalled(specifier))
    const bundled = join('dist/bundled', name, relative('dist', types))
    copyTypes(join(repository, 'node_modules/@cluster', name, types), bundled, copied)
    return relative(dirname(to), bundled)
      .replace(/^(?!\.)/, './')
      .replace(/\.d\.ts$/, '.js')
  })
  mkdirSync(dirname(to), { recursive: true })
  writeFileSync(to, text)
}

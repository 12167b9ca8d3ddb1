/** What the site reads of the repository. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** An entry point that users may import. */
export type Entry = {
  /** Without the scope: `fleet-api/browser`. */
  readonly name: string
  /** Its source file, from the repository's root. */
  readonly file: string
}

/** A published library. */
export type Library = {
  /** Without the scope: `fleet-api`. */
  readonly name: string
  readonly description: string
  readonly entries: readonly Entry[]
}

export type Repository = {
  readonly root: string
  /** The repository's page on the web. */
  readonly url: string
  /** The scope of the published packages. The sources always say `@cluster`. */
  readonly scope: string
  readonly version: string
  /** The paths of all source files and documents, sorted. */
  readonly files: readonly string[]
  readonly read: (path: string) => string
  readonly libraries: readonly Library[]
}

type Manifest = {
  readonly description: string
  readonly exports: Readonly<Record<string, string | Readonly<Record<string, string>>>>
}

/** Reads the working tree, which need not be a clone of git. */
export function readRepository(root: string): Repository {
  const read = (path: string): string => readFileSync(join(root, path), 'utf8')
  const { repository, config, version } = JSON.parse(read('package.json'))
  const libraries = readdirSync(join(root, 'libs')).flatMap((name) => {
    if (!existsSync(join(root, 'libs', name, 'package.json'))) return []
    const manifest: Manifest = JSON.parse(read(`libs/${name}/package.json`))
    return [{ name, description: manifest.description, entries: publicEntries(name, manifest) }]
  })
  const url = repository.url.replaceAll(/^git\+|\.git$/g, '')
  return { root, url, scope: config.scope, version, files: filesBelow(root, '').sort(), read, libraries }
}

const publicEntries = (library: string, { exports }: Manifest): readonly Entry[] =>
  Object.entries(exports).flatMap(([subpath, target]) => {
    // An entry without types is not published.
    if (typeof target === 'string' || !('types' in target)) return []
    return [{ name: library + subpath.slice(1), file: join('libs', library, target['@cluster/source'] ?? '') }]
  })

const filesBelow = (root: string, folder: string): string[] =>
  readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    if (/^(node_modules|dist|tmp|coverage|\.git|\.nx)$/.test(entry.name)) return []
    const path = join(folder, entry.name)
    return entry.isDirectory() ? filesBelow(root, path) : [path]
  })

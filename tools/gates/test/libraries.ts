/** The libraries of this repository, and their public entry points. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'

type Target = { readonly '@cluster/source'?: string; readonly types?: string }

export type Library = {
  /** Relative to the repository: `libs/kv`. */
  readonly folder: string
  readonly name: string
  readonly private?: boolean
  readonly exports: Readonly<Record<string, Target>>
  readonly dependencies?: Readonly<Record<string, string>>
}

export const libraries: readonly Library[] = ['libs', 'libs/internal']
  .flatMap((group) => readdirSync(join(projectRoot, group)).map((name) => `${group}/${name}`))
  .map((folder) => ({ folder, manifest: join(projectRoot, folder, 'package.json') }))
  .filter(({ manifest }) => existsSync(manifest))
  .map(({ folder, manifest }) => ({ ...JSON.parse(readFileSync(manifest, 'utf8')), folder }))

/** The source file of each entry of each library, by its specifier. Paths are relative to the repository. */
export const sourcesBySpecifier: ReadonlyMap<string, string> = new Map(
  libraries.flatMap(({ folder, name, exports }) =>
    Object.entries(exports).flatMap(([subpath, { '@cluster/source': source }]) =>
      source ? [[name + subpath.slice(1), join(folder, source)] as const] : [],
    ),
  ),
)

export const publishedLibraries = libraries.filter((library) => !library.private)

/** The entries that users may import: those that are built. Paths are relative to the repository. */
export const publicEntries = ({ folder, name, exports }: Library) =>
  Object.entries(exports).flatMap(([subpath, { '@cluster/source': source, types }]) =>
    source && types
      ? [{ specifier: name + subpath.slice(1), source: join(folder, source), types: join(folder, types) }]
      : [],
  )

/** The declarations in the text of an API report. `text` is what follows the name. */
export const declarationsOfReport = (report: string) =>
  Array.from(
    report.matchAll(/^(export )?(\w+) (\w+)(.*?)(?=\n\n\S|\n```)/gms),
    ([, exported, kind, name = '', text = '']) => ({ isExported: exported !== undefined, kind, name, text }),
  )

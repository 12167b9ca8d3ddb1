/** The package.json that is published, derived from the one in the repository. */
import { ReleaseError } from './errors.ts'
import type { Project } from './project.ts'

type Conditions = string | Readonly<Record<string, string>>

export type Manifest = {
  readonly name: string
  readonly version: string
  readonly private?: boolean
  readonly files?: readonly string[]
  readonly keywords?: readonly string[]
  readonly bin?: Readonly<Record<string, string>>
  readonly exports?: Readonly<Record<string, Conditions>>
  readonly dependencies?: Readonly<Record<string, string>>
  readonly [field: string]: unknown
}

/** Where a package comes from. `ref` is the tag or commit that links point to. */
export type Origin = { readonly folder: string; readonly ref: string; readonly commit: string }

/** Adds what a registry needs, and drops what works only inside the repository. The scope is renamed later. */
export function publishedManifest(source: Manifest, { url, keywords }: Project, origin: Origin): Manifest {
  const { nx, scripts, devDependencies, dependencies, exports = {}, files = [], ...kept } = source
  const entries = Object.entries(exports).flatMap(([path, conditions]): [string, Conditions][] => {
    if (typeof conditions === 'string') return [[path, conditions]]
    const { '@cluster/source': _, ...built } = conditions
    return Object.keys(built).length === 0 ? [] : [[path, built]]
  })
  return {
    ...kept,
    keywords: [...new Set([...(source.keywords ?? []), ...keywords])],
    homepage: `${url}/tree/${origin.ref}/${origin.folder}#readme`,
    bugs: { url: `${url}/issues` },
    repository: { type: 'git', url: `git+${url}.git`, directory: origin.folder },
    gitHead: origin.commit,
    publishConfig: { access: 'public' },
    files: [...files, 'CHANGELOG.md'],
    ...(entries.length > 0 && { exports: Object.fromEntries(entries) }),
    // A program is a bundle that contains its dependencies.
    ...(source.bin === undefined && dependencies !== undefined && { dependencies }),
  }
}

/**
 * The packages of these names.
 *
 * @throws ReleaseError `release/bad-package` if one of them is not among `manifests`
 */
export const selectPackages = (names: readonly string[], manifests: readonly Manifest[]): readonly Manifest[] =>
  [...new Set(names)].map((name) => {
    const manifest = manifests.find((one) => one.name === name)
    if (manifest !== undefined) return manifest
    throw new ReleaseError('release/bad-package', `${name} is not a published package`, {
      hint: `these are: ${manifests.map((one) => one.name.replace('@cluster/', '')).join(', ')}`,
    })
  })

/** The software bill of materials, in the format of CycloneDX. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Project, renameScope } from './project.ts'
import { run } from './run-program.ts'

/** The Node inside the package of one architecture. */
export type BundledNode = { readonly architecture: string; readonly version: string; readonly origin: string }

type Component = { readonly 'bom-ref': string; readonly name: string; readonly version: string }

type Sbom = {
  readonly metadata: { readonly component: Component }
  readonly components: readonly Component[]
  readonly dependencies: readonly { readonly ref: string; readonly dependsOn: readonly string[] }[]
}

type Ranges = Readonly<Record<string, string>>

type LockEntry = {
  readonly name?: string
  readonly version?: string
  /** For a link: the workspace's folder. */
  readonly resolved?: string
  readonly link?: boolean
  readonly dependencies?: Ranges
  readonly optionalDependencies?: Ranges
  readonly devDependencies?: Ranges
  readonly peerDependencies?: Ranges
  readonly peerDependenciesMeta?: Readonly<Record<string, { readonly optional?: boolean }>>
}

/** The `packages` of package-lock.json, by path. */
type Locked = Readonly<Record<string, LockEntry>>

const nameOf = (ref: string): string => ref.slice(0, ref.lastIndexOf('@'))

/** The SBOM as JSON: the libraries and programs, their runtime dependencies as locked, and the bundled Node. */
export async function renderSbom({ root, scope }: Project, nodes: readonly BundledNode[]): Promise<string> {
  // npm only describes the packages. Its `--omit=dev` also drops runtime dependencies that a development tool shares,
  // and without `--legacy-peer-deps` it refuses a lock file in which such a tool has an unmet peer.
  const args = ['sbom', '--sbom-format=cyclonedx', '--package-lock-only', '--legacy-peer-deps']
  const whole: Sbom = JSON.parse(await run('npm', args, { cwd: root }))
  const { locked, ours, needs } = readShippedPackages(root)
  const refOf = (path: string): string =>
    `${locked[path]?.name ?? path.split('node_modules/').at(-1)}@${locked[path]?.version}`
  const edges = new Map(Array.from(needs, ([path, needed]) => [refOf(path), [...new Set(needed.map(refOf))]]))

  const runtimes = nodes.map(describeNode)
  const packages = whole.components.filter((component) => edges.has(component['bom-ref']))
  const direct = [...ours.map(refOf), ...runtimes.map((runtime) => runtime['bom-ref'])]
  const sbom: Sbom = {
    ...whole,
    // npm names a workspace after its folder.
    components: [...packages.map((component) => ({ ...component, name: nameOf(component['bom-ref']) })), ...runtimes],
    dependencies: [
      { ref: whole.metadata.component['bom-ref'], dependsOn: direct },
      ...[...edges].map(([ref, dependsOn]) => ({ ref, dependsOn })),
    ],
  }
  return renameScope(`${JSON.stringify(sbom, undefined, 2)}\n`, scope)
}

/** Our libraries and programs in the lock file. `needs` has them and all that they ship with, by path, with the paths that each needs. */
export function readShippedPackages(root: string) {
  const locked: Locked = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8')).packages
  const ours = Object.keys(locked).filter((path) => /^(libs|libs\/internal|apps)\/[^/]+$/.test(path))
  const [paths, needs] = [new Set(ours), new Map<string, readonly string[]>()]
  // The loop also visits the paths that it adds.
  for (const path of paths) {
    const needed = runtimeDependencies(locked, path)
    needs.set(path, needed)
    for (const one of needed) paths.add(one)
  }
  return { locked, ours, needs }
}

/** The paths of the packages that the one at `path` needs, found as Node finds them. */
function runtimeDependencies(locked: Locked, path: string): readonly string[] {
  const { dependencies, optionalDependencies, peerDependencies = {}, peerDependenciesMeta } = locked[path] ?? {}
  const peers = Object.keys(peerDependencies).filter((name) => !peerDependenciesMeta?.[name]?.optional)
  // A public library lists in `devDependencies` what only our programs use of it, and they bundle it.
  const bundled = /^libs\/[^/]+$/.test(path) ? Object.keys(locked[path]?.devDependencies ?? {}) : []
  const names = [...Object.keys({ ...dependencies, ...optionalDependencies }), ...peers, ...bundled]
  const parts = path.split('/')
  const folders = [...parts.map((_, up) => `${parts.slice(0, parts.length - up).join('/')}/`), '']
  return names
    .filter((name) => !name.startsWith('@types/'))
    .flatMap((name) => {
      const found = folders.map((folder) => `${folder}node_modules/${name}`).find((one) => one in locked)
      return (found && locked[found]?.link ? locked[found].resolved : found) ?? []
    })
}

function describeNode({ architecture, version, origin }: BundledNode) {
  const number = version.replace(/^v/, '')
  return {
    'bom-ref': `node@${number}-${architecture}`,
    type: 'platform',
    name: 'node',
    version: number,
    description: `The Node in the ${architecture} package and tarballs, from ${origin}`,
    cpe: `cpe:2.3:a:nodejs:node.js:${number}:*:*:*:*:*:*:*`,
  }
}

/** Checks the components of the SBOM against npm's advisories, and the package's Node against Node's security releases. */
import { nodeVersions } from '@cluster/package/node-versions'
import { ReleaseError } from './errors.ts'
import { run } from './run-program.ts'
import { readShippedPackages } from './sbom.ts'

/** The output of `npm audit --json`. A text in `via` names a vulnerable dependency, which has an entry of its own. */
export type AuditReport = {
  readonly vulnerabilities: Readonly<
    Record<
      string,
      {
        readonly nodes: readonly string[]
        readonly via: readonly (string | { readonly title: string; readonly url: string })[]
      }
    >
  >
}

/** An entry of Node's index of releases. */
export type NodeRelease = { readonly version: string; readonly security: boolean }

const nodeIndexUrl = 'https://nodejs.org/dist/index.json'

/**
 * Returns a line for each advisory that concerns the package.
 *
 * @throws ReleaseError `release/step-failed` if a source does not answer
 */
export async function findAdvisories(root: string): Promise<readonly string[]> {
  const report = JSON.parse(
    await run('npm', ['audit', '--json', '--package-lock-only', '--audit-level=none'], { cwd: root }),
  )
  const response = await fetch(nodeIndexUrl)
  if (!response.ok)
    throw new ReleaseError('release/step-failed', `${nodeIndexUrl} answered with status ${response.status}`)
  const releases = JSON.parse(await response.text())
  return [
    ...selectShippedAdvisories(report, new Set(readShippedPackages(root).needs.keys())),
    ...Object.values(nodeVersions).flatMap((version) => findNodeAdvisories(version, releases)),
  ]
}

/** Leaves out the tools of development. `npm audit --omit=dev` would also leave out what our programs bundle. */
export const selectShippedAdvisories = (
  { vulnerabilities }: AuditReport,
  shipped: ReadonlySet<string>,
): readonly string[] =>
  Object.entries(vulnerabilities)
    .filter(([, { nodes }]) => nodes.some((path) => shipped.has(path)))
    .flatMap(([name, { via }]) =>
      via.flatMap((each) => (typeof each === 'string' ? [] : `${name}: ${each.title} (${each.url})`)),
    )

/** The later security releases of this major version. @param releases the newest first, as the index has them */
export function findNodeAdvisories(version: string, releases: readonly NodeRelease[]): readonly string[] {
  const line = releases.filter((each) => each.version.startsWith(`v${version.split('.', 1)}.`))
  const own = line.findIndex((each) => each.version === `v${version}`)
  if (own === -1) return [`node ${version}: Node's index has no such release`]
  return line
    .slice(0, own)
    .flatMap((each) => (each.security ? `node ${version}: ${each.version} is a security release` : []))
}

/** The files of a release besides the npm tarballs: Debian packages, tarballs, the apt repository, checksums. */
import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import { newestSection, withAbsoluteLinks } from './markdown.ts'
import type { Tarball } from './pack.ts'
import { type Project, pagesUrlOf, renameScope } from './project.ts'
import { run } from './run-program.ts'
import type { BundledNode } from './sbom.ts'

export type SystemPackageOptions = {
  readonly output: string
  /** Only this machine's architecture, and less compression. */
  readonly isQuick: boolean
  readonly env: Readonly<Record<string, string>>
}

/** Runs `npm run package` for each architecture. */
export async function writeSystemPackages(
  { root, url }: Project,
  { output, isQuick, env }: SystemPackageOptions,
): Promise<readonly BundledNode[]> {
  const pages = pagesUrlOf(url)
  const common = ['--json', '--output', output, ...(pages === undefined ? [] : ['--url', `${pages}/apt`])]
  const variants = isQuick ? [['--quick']] : ['amd64', 'arm64'].map((name) => ['--architecture', name])
  const nodes: BundledNode[] = []
  for (const variant of variants) {
    const printed = await run('npm', ['run', '--silent', 'package', '--', ...common, ...variant], { cwd: root, env })
    nodes.push(JSON.parse(printed).node)
  }
  return nodes
}

/** Writes what scripts/publish.sh needs besides the files: the order of the npm tarballs, and the release notes. */
export function writePublishInputs(
  { root, version, url, scope }: Project,
  tarballs: readonly Tarball[],
  output: string,
): void {
  const folder = join(output, 'workflow')
  const { text } = newestSection(readFileSync(join(root, 'CHANGELOG.md'), 'utf8'))
  mkdirSync(folder)
  writeFileSync(join(folder, 'tarballs'), tarballs.map(({ file }) => `${basename(file)}\n`).join(''))
  writeFileSync(join(folder, 'notes.md'), renameScope(withAbsoluteLinks(text, '.', url, `v${version}`), scope))
}

/** The files directly in `folder`, sorted. */
export const filesIn = (folder: string): readonly string[] =>
  readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name }) => join(folder, name))
    .sort()

/** Writes `SHA256SUMS` as `sha256sum --check` reads it. The apt repository has signed checksums of its own. */
export function writeChecksums(output: string): void {
  const lines = [...filesIn(output), ...filesIn(join(output, 'npm'))].map(
    (file) => `${createHash('sha256').update(readFileSync(file)).digest('hex')}  ${relative(output, file)}\n`,
  )
  writeFileSync(join(output, 'SHA256SUMS'), lines.join(''))
}

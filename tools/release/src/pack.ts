/** The npm tarballs. Each is packed from a copy that has the published scope, manifest and README. */
import { isUtf8 } from 'node:buffer'
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { ReleaseError } from './errors.ts'
import { type Manifest, publishedManifest, selectPackages } from './manifest.ts'
import { withAbsoluteLinks, withInstallCommand } from './markdown.ts'
import { type Project, renameScope } from './project.ts'
import { run } from './run-program.ts'

export type Tarball = {
  /** The published name. */
  readonly name: string
  readonly version: string
  /** The package's folder, from the repository's root. */
  readonly folder: string
  readonly commit: string
  readonly file: string
}

export type PackOptions = {
  readonly output: string
  /** The tag that links point to. Default: `HEAD`, the repository's default branch. */
  readonly ref?: string
  /** Names without the scope. Default: every package that is not private. */
  readonly only?: readonly string[]
}

/**
 * Packs the built packages of libs/ and apps/.
 *
 * @throws ReleaseError `release/bad-package`
 */
export async function packPackages(project: Project, options: PackOptions): Promise<readonly Tarball[]> {
  const { root, scope } = project
  const { output, ref = 'HEAD', only = [] } = options
  const commit = await run('git', ['rev-parse', 'HEAD'], { cwd: root })
  const folders = new Map<string, string>()
  const manifests = ['libs', 'apps']
    .flatMap((group) => readdirSync(join(root, group)).map((name) => `${group}/${name}`))
    .filter((folder) => existsSync(join(root, folder, 'package.json')))
    .flatMap((folder) => {
      const source: Manifest = JSON.parse(readFileSync(join(root, folder, 'package.json'), 'utf8'))
      folders.set(source.name, folder)
      return source.private ? [] : [publishedManifest(source, project, { folder, ref, commit })]
    })
  const names = only.length > 0 ? only.map((name) => `@cluster/${name}`) : manifests.map(({ name }) => name)

  const staging = mkdtempSync(join(tmpdir(), 'cluster-pack-'))
  try {
    const tarballs = selectPackages(names, manifests).map((manifest): Tarball => {
      const [name, folder = ''] = [renameScope(manifest.name, scope), folders.get(manifest.name)]
      stage(project, manifest, { folder, ref, copy: join(staging, folder) })
      const file = join(output, `${name.slice(1).replace('/', '-')}-${manifest.version}.tgz`)
      return { name, version: manifest.version, folder, commit, file }
    })
    ensureDirectory(output)
    const copies = tarballs.map(({ folder }) => `./${folder}`)
    await run('npm', ['pack', '--loglevel=error', '--pack-destination', output, ...copies], { cwd: staging })
    return tarballs
  } finally {
    rmSync(staging, { recursive: true, force: true })
  }
}

function stage(
  { root, scope, url }: Project,
  manifest: Manifest,
  { folder, ref, copy }: Readonly<Record<'folder' | 'ref' | 'copy', string>>,
): void {
  if (!existsSync(join(root, folder, 'dist')))
    throw new ReleaseError('release/bad-package', `${folder} is not built`, { hint: 'npm run build' })
  if (!existsSync(join(root, folder, 'README.md'))) {
    throw new ReleaseError('release/bad-package', `${folder} has no README.md`, {
      hint: 'write one, or set "private": true in its package.json',
    })
  }
  cpSync(join(root, folder, 'dist'), join(copy, 'dist'), { recursive: true })
  cpSync(join(root, 'LICENSE'), join(copy, 'LICENSE'))
  const document = (from: string, name: string): string =>
    withAbsoluteLinks(readFileSync(join(root, from, name), 'utf8'), from, url, ref)
  const install = `npm install ${manifest.bin === undefined ? '' : '--global '}${manifest.name}`
  writeFileSync(join(copy, 'README.md'), withInstallCommand(document(folder, 'README.md'), install))
  writeFileSync(join(copy, 'CHANGELOG.md'), document('.', 'CHANGELOG.md'))
  writeFileSync(join(copy, 'package.json'), `${JSON.stringify(manifest, undefined, 2)}\n`)
  for (const entry of readdirSync(copy, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue
    const path = join(entry.parentPath, entry.name)
    const content = readFileSync(path)
    if (isUtf8(content)) writeFileSync(path, renameScope(content.toString(), scope))
  }
}

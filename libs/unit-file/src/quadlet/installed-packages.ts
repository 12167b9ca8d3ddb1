/**
 * Recognizes the files of installed third-party packages. They may be shipped although they hold a private key, because
 * libraries come with keys for tests, and the user cannot take a key out of a library's source.
 */
import type { Result } from '@cluster/prelude'

/** The part of a directory's reader that the rule needs. Paths are relative, and `''` is the directory itself. */
type Directory = {
  readonly get: (path: string) =>
    | {
        readonly kind: string
        readonly realPath?: string | undefined
        readonly names?: readonly string[]
        readonly read?: () => Result<Uint8Array, unknown>
      }
    | undefined
}

/** The path without links decides, because a link in `node_modules` may lead to the user's own workspace package. */
export function isInstalledPackageFile(directory: Directory, path: string): boolean {
  const names = (directory.get(path)?.realPath ?? path).split('/')
  return names.some((_, depth) => {
    const [parent, below] = [names.slice(0, depth).join('/'), names.slice(depth).join('/')]
    return isNodePackage(directory, parent) || isInPythonRecord(directory, parent, below)
  })
}

const isNodePackage = (directory: Directory, path: string): boolean =>
  /(?:^|\/)node_modules\//.test(path) && directory.get(`${path}/package.json`)?.kind === 'file'

/**
 * Whether an installer has put `file` into `parent`. The name `vendor` proves nothing, but `RECORD` lists every file.
 *
 * @see https://packaging.python.org/en/latest/specifications/recording-installed-packages/
 */
function isInPythonRecord(directory: Directory, parent: string, file: string): boolean {
  const readText = (path: string): string => {
    const content = directory.get(parent === '' ? path : `${parent}/${path}`)?.read?.()
    return content?.ok ? new TextDecoder().decode(content.value) : ''
  }
  // Python may compile a module after the installation.
  const source = file.replace(/__pycache__\/([^/.]+)\.[^/]+\.pyc$/, '$1.py')
  // `pip install .` installs the user's own project, and records its folder as `dir_info`.
  const isOwnProject = (name: string): boolean => readText(`${name}/direct_url.json`).includes('"dir_info"')
  return (directory.get(parent)?.names ?? [])
    .filter((name) => name.endsWith('.dist-info'))
    .some((name) => `\n${readText(`${name}/RECORD`)}`.includes(`\n${source},`) && !isOwnProject(name))
}

/** A copy of the workspace and its builds in a temporary folder, with the installed packages beside it, to plant faults in. */
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** This file and the built tools that bundle it are both three folders below the root. */
export const projectRoot = join(dirname(fileURLToPath(import.meta.url)), '../../..')

export type WorkspaceCopy = Disposable & {
  readonly root: string
  /** Writes a file into the copy. */
  readonly plant: (path: string, text: string) => void
  readonly remove: (path: string) => void
}

const folders = ['libs', 'apps', 'tools', 'docs', 'examples', '.github']

export function copyWorkspace(): WorkspaceCopy {
  const root = mkdtempSync(join(tmpdir(), 'cluster-workspace-'))
  // Some tests start programs as another user.
  chmodSync(root, 0o755)
  const files = readdirSync(projectRoot, { withFileTypes: true }).filter((entry) => entry.isFile())
  for (const name of [...folders, ...files.map((file) => file.name)])
    cpSync(join(projectRoot, name), join(root, name), {
      recursive: true,
      filter: (source) => basename(source) !== 'node_modules',
    })
  linkPackages(root)
  return {
    root,
    plant: (path, text) => {
      mkdirSync(dirname(join(root, path)), { recursive: true })
      writeFileSync(join(root, path), text)
    },
    remove: (path) => rmSync(join(root, path), { recursive: true, force: true }),
    [Symbol.dispose]: () => rmSync(root, { recursive: true, force: true }),
  }
}

/** Installed packages by link, our own ones from the copy. */
function linkPackages(root: string): void {
  const installed = join(projectRoot, 'node_modules')
  mkdirSync(join(root, 'node_modules/@cluster'), { recursive: true })
  for (const name of readdirSync(installed))
    if (name !== '@cluster') symlinkSync(join(installed, name), join(root, 'node_modules', name))
  for (const group of ['libs', 'libs/internal', 'apps', 'tools'])
    for (const name of readdirSync(join(root, group))) {
      if (!existsSync(join(root, group, name, 'package.json'))) continue
      symlinkSync(join(root, group, name), join(root, 'node_modules/@cluster', name))
      // What npm could not share stands beside its package.
      const own = join(projectRoot, group, name, 'node_modules')
      if (existsSync(own)) symlinkSync(own, join(root, group, name, 'node_modules'))
    }
}

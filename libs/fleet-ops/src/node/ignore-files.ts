/** Finds the patterns of git that apply to a directory, and are not in it. Rules: gitignore(5), gitrepository-layout(5). */
import { existsSync, readFileSync, statSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, relative, resolve } from 'node:path'
import { tryOrUndefined } from '@cluster/prelude'
import type { IgnoreFile } from '@cluster/unit-file/internal'

const fileBytesMax = 1024 * 1024

/** The text of a regular file, or `''`. */
function readText(path: string): string {
  const stats = tryOrUndefined(() => statSync(path))
  return (stats?.isFile() && stats.size <= fileBytesMax && tryOrUndefined(() => readFileSync(path, 'utf8'))) || ''
}

/** The user's patterns, those of the repository, and each `.gitignore` above the directory. None outside a repository. */
export function readOuterIgnoreFiles(directory: string): readonly IgnoreFile[] {
  const found: IgnoreFile[] = []
  let top = directory
  while (!existsSync(join(top, '.git'))) {
    if (top === dirname(top)) return []
    top = dirname(top)
    found.unshift({ pathBelow: relative(top, directory), text: readText(join(top, '.gitignore')) })
  }
  const repository = findRepository(top)
  const texts = [findExcludesFile(top, repository), join(repository, 'info/exclude')].map(readText)
  return [...texts.map((text) => ({ pathBelow: relative(top, directory), text })), ...found]
}

/** In a worktree or a submodule, `.git` is a file that names the directory. Worktrees share a common one. */
function findRepository(top: string): string {
  const own = resolve(top, /^gitdir: (.+)/.exec(readText(join(top, '.git')))?.[1] ?? '.git')
  return resolve(own, readText(join(own, 'commondir')).trim())
}

/** `core.excludesFile`. git is not asked, because the configuration of somebody else's repository can run commands. */
function findExcludesFile(top: string, repository: string): string {
  const settings = join(process.env['XDG_CONFIG_HOME'] || join(homedir(), '.config'), 'git')
  const text = [join(settings, 'config'), join(homedir(), '.gitconfig'), join(repository, 'config')].map(readText)
  const path = [...text.join('\n').matchAll(/^[ \t]*excludesfile[ \t]*=[ \t]*"?([^"#;\r\n]+)/gim)].at(-1)?.[1]?.trim()
  return path === undefined ? join(settings, 'ignore') : resolve(top, path.replace(/^~(?=\/)/, homedir()))
}

/** Says which paths of a project git ignores. Rules: gitignore(5). The user's global patterns are not read. */
import { getOrCreate } from '@cluster/prelude'
import ignore, { type Ignore } from 'ignore'
import { joinPath, type ProjectDirectory, readBytes, textBytesMax } from '../directory.ts'

/** The patterns of a directory above the project. `pathToProject` leads from there to the project's directory. */
export type IgnoreFile = { readonly pathToProject: string; readonly text: string }

const compile = (text: string): Ignore => ignore({ ignoreCase: false, allowRelativePaths: true }).add(text)

/** Returns whether git ignores a path, by itself or with a directory above it. */
export function createGitignore(directory: ProjectDirectory, outer: readonly IgnoreFile[]): (path: string) => boolean {
  const read = (path: string): string => {
    const entry = directory.get(path)
    const content = entry && readBytes(entry, textBytesMax)
    return content?.ok ? new TextDecoder().decode(content.value) : ''
  }
  const own = new Map<string, Ignore>()
  const patternsIn = (parent: string): Ignore =>
    getOrCreate(own, parent, () =>
      compile(['.git/info/exclude', '.gitignore'].map((name) => read(joinPath(parent, name))).join('\n')),
    )
  // The user has named the project's directory, so patterns that ignore all of it do not count.
  const above = outer
    .map(({ pathToProject, text }) => ({ pathToProject, patterns: compile(text) }))
    .filter(({ pathToProject, patterns }) => !patterns.ignores(`${pathToProject}/`))
  return (path) => {
    const names = path === '' ? [] : path.split('/')
    const end = directory.get(path)?.kind === 'directory' ? '/' : ''
    const results = [
      ...above.map(({ pathToProject, patterns }) =>
        patterns.test(`${joinPath(pathToProject, path).replace(/\/$/, '')}${end}`),
      ),
      ...names.map((_, depth) =>
        patternsIn(names.slice(0, depth).join('/')).test(`${names.slice(depth).join('/')}${end}`),
      ),
    ]
    return results.findLast(({ ignored, unignored }) => ignored || unignored)?.ignored === true
  }
}

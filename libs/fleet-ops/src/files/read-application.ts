/** Reads a directory, or a single file, as an application. `apply`, `start`, `diff`, `what-if` and `lint` all do it here. */

import { err, ok, type Result } from '@cluster/prelude'
import { directoryOf, fileNameOf } from '@cluster/quadlet/internal'
import { type BuiltRevision, buildRevision, type RevisionSource, type SourceProblem } from '@cluster/rollout'
import { homeUnitOf, readUnitSources } from '@cluster/rollout/internal'
import { createLineLocator } from './quadlet-units.ts'
import type { UnitFileReader } from './read-unit-files.ts'
import type { LineLocator } from './unit-argument.ts'

type LocalApplication = BuiltRevision & {
  readonly name: string
  /** The directory as it was typed, with a slash at its end; `''` for a file in the working directory. */
  readonly directory: string
  /** Finds the lines of the stored text that is made from a file, by the `source` of its group. */
  readonly locate: (source: string) => LineLocator
}

/**
 * Builds the revision of a path. The paths of problems and warnings start with `path`, as the user has typed it. The name
 * defaults to that of the directory, or of the file without its suffix.
 */
export async function readApplication(
  files: UnitFileReader,
  path: string,
  source: Omit<RevisionSource, 'name' | 'files' | 'only'> & { readonly name?: string | undefined } = {},
): Promise<Result<LocalApplication, readonly SourceProblem[]>> {
  const whole = path === '' ? undefined : await files.openDirectory(path)
  const only = whole === undefined ? fileNameOf(path) : undefined
  const directory = whole === undefined ? directoryOf(path) : path.replace(/\/*$/, '/')
  const opened = whole ?? (await files.openDirectory(directory))
  if (opened?.tree.get(only ?? '') === undefined || only === '') {
    const remedy = 'check the name, its permissions, or the directory you are in'
    return err([{ path, line: 1, severity: 'error', message: 'there is no such file or directory', remedy }])
  }
  const name = source.name ?? only?.replace(/(?:@.*)?\.[^.]*$/, '') ?? opened.name
  const built = buildRevision({ ...source, name, files: opened.tree, only })
  const asTyped = (problem: SourceProblem) => ({
    ...problem,
    path: problem.path === '' ? path : `${directory.replace(/^\.\//, '')}${problem.path}`,
  })
  if (!built.ok) return err(built.error.map(asTyped))
  const locate = (source: string): LineLocator => {
    const unit = built.value.revision.groups.find((group) => group.source === source && group.name !== homeUnitOf(name))
    return createLineLocator(directory, readUnitSources(opened.tree, only).sources, unit?.name ?? '', source)
  }
  return ok({ ...built.value, name, directory, locate, warnings: built.value.warnings.map(asTyped) })
}

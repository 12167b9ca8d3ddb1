/** Builds the revision of a directory, whether it has unit files or a Compose project. fleetctl and the SDK both do it here. */
import type { NewStorage, TextFile } from '@cluster/compose'
import { err, ok, type Result } from '@cluster/prelude'
import { isDropInPath } from '@cluster/quadlet/internal'
import {
  type BuiltRevision,
  buildRevision,
  type RevisionSource,
  type SourceProblem,
  type SourceTree,
} from '@cluster/rollout'
import { errorAt, readUnitSources, warningAt } from '@cluster/rollout/internal'
import { composeFileOf, isComposePath } from './compose-file.ts'

export type ApplicationSource = Omit<RevisionSource, 'name' | 'unitFiles'> & {
  /** Default: the name that a Compose project has, else that of the file `only` or of the directory. */
  readonly name?: string | undefined
  readonly directoryName: string
  /** Replaces the `.env` of a Compose project. */
  readonly envFile?: TextFile | undefined
  /** The Compose files of overlays. */
  readonly overrides?: readonly TextFile[] | undefined
  /** The Quadlet files of a Compose project are at the top of `files`, where they are placed like any others. */
  readonly isConverted?: boolean | undefined
}

export type BuiltApplication = BuiltRevision & {
  readonly name: string
  /** The directory that the revision is built from. */
  readonly files: SourceTree
  /** The part of it in which the units are. */
  readonly unitFiles: SourceTree
  /** The line of the user's own file that a line of one of `files` comes from. */
  readonly placeOf: (path: string, line: number) => { readonly path: string; readonly line: number }
  /** The user's files that were read, besides the sources of the revision. */
  readonly inputs: ReadonlySet<string>
  /** The values that the project gives its secrets, by name. */
  readonly secrets: Readonly<Record<string, Uint8Array>>
  readonly newStorage: readonly NewStorage[]
}

/** The Compose file that a directory, or its file `only`, stands for. Unit files take precedence. */
export function findComposeFile(files: SourceTree, only: string | undefined): string | undefined {
  if (only !== undefined) return isComposePath(only) ? only : undefined
  const file = composeFileOf(files)
  return file !== undefined && readUnitSources(files, undefined).sources.every(({ path }) => isDropInPath(path))
    ? file
    : undefined
}

/** @returns on failure all errors and warnings */
export async function buildApplication(
  source: ApplicationSource,
): Promise<Result<BuiltApplication, readonly SourceProblem[]>> {
  const { files, only, envFile, directoryName } = source
  const composeFile = source.isConverted && only === undefined ? composeFileOf(files) : findComposeFile(files, only)
  if (composeFile !== undefined)
    return (await import('./compose-application.ts')).buildComposeApplication(composeFile, source)
  if (envFile !== undefined || source.isConverted)
    return err([
      errorAt({ path: only ?? '', line: 1 }, 'this is no Compose project', 'name a Compose file, such as compose.yaml'),
    ])
  const name = source.name ?? only?.replace(/(?:@.*)?\.[^.]*$/, '') ?? directoryName
  const built = buildRevision({ ...source, name })
  const unused = [only === undefined ? (composeFileOf(files) ?? []) : []]
    .flat()
    .filter((file) => !built.ok || !built.value.revision.sources.some(({ path }) => path === file))
    .map((path) =>
      warningAt(
        { path, line: 1 },
        'it is ignored, because the directory has unit files',
        'to use it instead, name this file',
      ),
    )
  if (!built.ok) return err([...built.error, ...unused])
  return ok({
    ...built.value,
    warnings: [...built.value.warnings, ...unused],
    name,
    files,
    unitFiles: files,
    placeOf: (path, line) => ({ path, line }),
    inputs: new Set(),
    secrets: {},
    newStorage: [],
  })
}

/** What an application is built from, and the result. */
import type { NewStorage, PublishedPort, TextFile } from '@cluster/compose'
import type { BuiltRevision, RevisionSource, SourceTree } from '@cluster/rollout'

export type ApplicationSource = Omit<RevisionSource, 'name' | 'unitFiles'> & {
  /** Default: the name that a Compose project has, else that of the file `only` or of the directory. */
  readonly name?: string | undefined
  readonly directoryName: string
  /** Replaces the `.env` of a Compose project. */
  readonly envFile?: TextFile | undefined
  /** The Compose files that are merged after the first: those of `-f`, then those of overlays. */
  readonly overrides?: readonly TextFile[] | undefined
  /** Images that cannot be pulled. A Compose service that has `build` too is then built. */
  readonly unpullable?: readonly string[] | undefined
  /** The Quadlet files of a Compose project are at the top of `files`, where they are placed like any others. */
  readonly isConverted?: boolean | undefined
}

/** A revision that is ready for `previewApplication`, with the files that it was built from. */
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
  readonly publishedPorts: readonly PublishedPort[]
  /** The images that are pulled, although the project can build them. */
  readonly buildable: readonly string[]
}

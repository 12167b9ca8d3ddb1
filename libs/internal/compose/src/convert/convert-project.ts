/** Converts a loaded project to Quadlet files and the values of secrets. docs/reference/compose.md has the table of keys. */
import type { Result } from '@cluster/prelude'
import { type ClusterUnits, createPrivacyRule } from '@cluster/unit-file/internal'
import { resolvePath } from '../directory.ts'
import type { Project } from '../load/load-project.ts'
import { type ComposeProblem, createProblems } from '../problem.ts'
import { writeContainer } from './container.ts'
import type { Context, GeneratedFile, NewStorage, PublishedPort } from './context.ts'
import { planStartOrder } from './dependencies.ts'
import { checkRenamedDirectory, readDeployed } from './deployed.ts'
import { findBoundPaths } from './mounts.ts'

/** The options of `convertProject`. */
export type ConvertOptions = {
  /** The name of a subdirectory for the generated files. `apply` keeps the files of a subdirectory on one machine. */
  readonly subdirectory?: string | undefined
  /** The cluster's units. With them, a project joins the networks of others, and a rename that loses data is refused. */
  readonly cluster?: ClusterUnits | undefined
  /** Those of `buildable` that cannot be pulled. They are built, as by Compose. */
  readonly unpullable?: readonly string[] | undefined
}

/** The result of `convertProject`. */
export type Conversion = {
  /** Sorted by path. No password is in them. */
  readonly files: readonly GeneratedFile[]
  /** The values of the secrets that the files name, by name. The cluster must have the others. */
  readonly secrets: ReadonlyMap<string, Uint8Array>
  /** The files and directories of the project that the units need, sorted. One that does not exist is an empty directory. */
  readonly shipped: readonly string[]
  readonly newStorage: readonly NewStorage[]
  readonly publishedPorts: readonly PublishedPort[]
  /** The images that are pulled, although their service has `build` and no `pull_policy`. */
  readonly buildable: readonly string[]
  /** Those of the project too. */
  readonly warnings: readonly ComposeProblem[]
}

/**
 * Converts a project. Service `db` of project `shop` becomes `shop-db.container`.
 *
 * @returns on failure all errors and warnings, sorted by file and line
 */
export function convertProject(
  project: Project,
  { subdirectory, cluster = new Map(), unpullable = [] }: ConvertOptions = {},
): Result<Conversion, readonly ComposeProblem[]> {
  const problems = createProblems(project.warnings)
  const secretPaths = [...project.secrets.values()].flatMap(({ file }) =>
    file === undefined ? [] : resolvePath(file.text),
  )
  const context: Context = {
    project,
    problems,
    deployed: readDeployed(cluster, project.name),
    prefix: subdirectory === undefined ? '' : `${subdirectory}/`,
    files: new Map(),
    secrets: new Map(),
    secretFiles: new Set(secretPaths.flatMap((resolved) => (resolved.kind === 'project' ? resolved.path : []))),
    shipped: new Set(),
    newStorage: new Map(),
    publishedPorts: [],
    boundPaths: findBoundPaths(project),
    isPrivate: createPrivacyRule(project.directory),
    unpullable,
    buildable: new Set(),
    buildSecrets: new Map(),
  }
  checkRenamedDirectory(project, context.deployed, problems)
  const order = planStartOrder(context)
  for (const [name, service] of project.services) writeContainer(context, name, service, order)
  return problems.conclude({
    files: [...context.files.values()].sort((one, other) => (one.path < other.path ? -1 : 1)),
    secrets: context.secrets,
    shipped: [...context.shipped].sort(),
    newStorage: [...context.newStorage.values()],
    publishedPorts: context.publishedPorts,
    buildable: [...context.buildable],
  })
}

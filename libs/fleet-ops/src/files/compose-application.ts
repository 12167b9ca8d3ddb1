/** Builds the revision of a Compose project, by way of Quadlet files in memory. Loaded only for such a project. */

import { type Conversion, convertProject, loadProject } from '@cluster/compose'
import { err, listDirectories, ok, type Result } from '@cluster/prelude'
import {
  buildRevision,
  createSourceTree,
  type SourceEntry,
  type SourceProblem,
  type SourceTree,
  warnOfDockerResolver,
} from '@cluster/rollout'
import { isError } from '@cluster/unit-file/internal'
import type { ApplicationSource, BuiltApplication } from './application-source.ts'
import { layerTrees } from './overlay.ts'

/** Where the generated Quadlet files are. `apply` keeps a subdirectory on one machine, also its templates. */
const composeSubdirectory = 'compose'

export function buildComposeApplication(
  file: string,
  source: ApplicationSource,
): Result<BuiltApplication, readonly SourceProblem[]> {
  const { files: directory, directoryName, name, envFile, overrides, isConverted, only, unpullable, ...facts } = source
  const project = loadProject({
    directory,
    directoryName,
    file,
    isFileNamed: only !== undefined,
    name,
    envFile,
    overrides,
  })
  if (!project.ok) return project
  const converted = convertProject(project.value, {
    subdirectory: isConverted ? undefined : composeSubdirectory,
    cluster: facts.cluster,
    unpullable,
  })
  if (!converted.ok) return converted
  const { files: generated, secrets, newStorage, publishedPorts, buildable, warnings } = converted.value
  const unitFiles = createSourceTree(Object.fromEntries(generated.map(({ path, text }) => [path, text])))
  const shipped = shippedTree(directory, converted.value)
  // The generated files are not listed, or a mount of the whole directory would have them.
  const files: SourceTree = {
    get: (path) => (generated.some((each) => each.path === path) ? unitFiles : shipped).get(path),
  }
  const placeOf = (path: string, line: number) => {
    const origins = generated.find((each) => each.path === path)?.origins
    return origins?.[line - 1] ?? origins?.at(-1) ?? { path: path || file, line }
  }
  const cite = (problem: SourceProblem): SourceProblem => ({ ...problem, ...placeOf(problem.path, problem.line) })
  // The findings of lint would concern lines that the user has not written.
  const built = buildRevision({ ...facts, name: project.value.name, files, unitFiles, skipsLint: true })
  if (!built.ok) return err([...warnings, ...built.error.filter(isError).map(cite)])
  // The project's own files also have the values that became secrets, and the exact lines.
  const resolvers = [...project.value.inputs].flatMap(([path, text]) => warnOfDockerResolver(path, text))
  const isRepeated = ({ path, message }: SourceProblem): boolean =>
    unitFiles.get(path) !== undefined && message === resolvers[0]?.message
  return ok({
    ...built.value,
    revision: { ...built.value.revision, isFromCompose: true },
    warnings: [...warnings, ...resolvers, ...built.value.warnings.filter((each) => !isRepeated(each)).map(cite)],
    name: project.value.name,
    files: layerTrees(shipped, unitFiles),
    unitFiles,
    placeOf,
    inputs: new Set(project.value.inputs.keys()),
    secrets: Object.fromEntries(secrets),
    newStorage,
    publishedPorts,
    buildable,
  })
}

/** The part of the directory that the units need, in which a missing path is an empty directory. */
function shippedTree(directory: SourceTree, { shipped }: Conversion): SourceTree {
  const children = new Map([...shipped.map((path) => [path, []] as const), ...listDirectories(shipped)])
  return {
    get(path): SourceEntry | undefined {
      const [names, entry = { kind: 'directory' } as const] = [children.get(path), directory.get(path)]
      return names && (entry.kind === 'directory' ? { ...entry, names } : entry)
    },
  }
}

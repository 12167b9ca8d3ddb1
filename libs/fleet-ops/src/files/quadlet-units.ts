/** Expands the Quadlet files among a command's arguments, and presents the results as ordinary unit files. */

import { errorAt, readUnitSources, type SourceProblem, warningAt } from '@cluster/rollout'
import type { QuadletFile } from '@cluster/unit-file'
import {
  buildClusterUnits,
  type ClusterUnits,
  createSourceLineFinder,
  directoryOf,
  fileNameOf,
  type QuadletUnit,
  readOptionsOrEmpty,
  renderOptions,
  type TranslatedQuadletSet,
  translateQuadletSet,
} from '@cluster/unit-file/internal'
import { quadletSuffix } from './quadlet-types.ts'
import type { UnitFileReader } from './read-unit-files.ts'
import { buildForSubmission } from './shipped-files.ts'
import { type FileReadResult, isTemplate, type LineLocator } from './unit-argument.ts'

/** The result of `expandQuadletArguments`. */
export type QuadletArguments = {
  /** The arguments, with unit paths in place of Quadlet files. */
  readonly args: readonly string[]
  /** The original reader, extended by the texts of the generated units. */
  readonly files: UnitFileReader
  /** Paths are relative to the current folder, like the arguments. */
  readonly problems: readonly SourceProblem[]
}

/**
 * The units that a Quadlet file stands for. `submit`, `start` and `predict`: its service with all that this needs. `act`
 * (stop, destroy, …): its service, the containers of a pod, and the unit that writes its files. `inspect`: its service.
 */
export type QuadletCommandKind = 'submit' | 'start' | 'predict' | 'act' | 'inspect'

/** The stored units, and the application of each unit or template that has one. */
type Stored = { readonly cluster: ClusterUnits; readonly owners: ReadonlyMap<string, string> }

/** What one Quadlet file stands for. Paths are relative to its directory. */
type Expansion = {
  readonly names: readonly string[]
  readonly problems: readonly SourceProblem[]
  readonly units?: readonly QuadletUnit[]
  readonly sources?: readonly QuadletFile[]
}

/** Replaces each Quadlet file among the arguments by its units. */
export async function expandQuadletArguments(
  given: readonly string[],
  files: UnitFileReader,
  use: QuadletCommandKind,
  stored: Stored,
): Promise<QuadletArguments> {
  const args: string[] = []
  const problems: SourceProblem[] = []
  const generated = new Map<string, FileReadResult>()
  const cluster = new Map(stored.cluster)
  for (const arg of given) {
    if (!quadletSuffix.test(arg)) {
      args.push(arg)
      continue
    }
    const folder = directoryOf(arg)
    const { names, units = [], sources = [], ...found } = await expandFile(arg, files, use, { ...stored, cluster })
    args.push(...names.map((name) => `${folder}${name}`))
    problems.push(...found.problems.map((problem) => ({ ...problem, path: `${folder}${problem.path}` })))
    for (const { name, path, text } of units) {
      const locate = path === undefined ? undefined : createLineLocator(folder, sources, name, path)
      generated.set(`${folder}${name}`, { kind: 'text', text, locate })
      // A later file that uses the same network or volume must go to the same machine.
      if (isSubmitting(use) && !cluster.has(name)) cluster.set(name, readOptionsOrEmpty(text))
    }
  }
  // A generated text already includes the Quadlet file's drop-ins.
  const dropIns = async (path: string) => (generated.has(path) ? [] : await files.dropIns(path))
  return {
    args,
    files: { ...files, read: async (path) => generated.get(path) ?? (await files.read(path)), dropIns },
    problems: problems.filter(({ severity }) => severity === 'error' || isSubmitting(use)),
  }
}

const isSubmitting = (use: QuadletCommandKind): boolean => use !== 'act' && use !== 'inspect'

/** Maps the lines of the unit `name` to the file `path` in `folder` that it is made from, or to a drop-in. */
export function createLineLocator(
  folder: string,
  sources: readonly QuadletFile[],
  name: string,
  path: string,
): LineLocator {
  return (line) => {
    const found = createSourceLineFinder(sources, name, path)(line)
    return { file: `${folder}${found.path}`, line: found.line, text: found.text }
  }
}

async function expandFile(
  arg: string,
  files: UnitFileReader,
  use: QuadletCommandKind,
  { cluster, owners }: Stored,
): Promise<Expansion> {
  const tree = (await files.openDirectory(directoryOf(arg)))?.tree ?? new Map()
  const file = fileNameOf(arg)
  // web@1.container is an instance of web@.container, unless it has a file of its own.
  const instance = tree.get(file) === undefined ? (/@([^@]+)\.[a-z]+$/.exec(file)?.[1] ?? '') : ''
  const only = file.replace(`@${instance}.`, '@.')
  const nameOf = ({ name }: QuadletUnit): string => name.replace('@.', `@${instance}.`)
  const { sources, unusable } = readUnitSources(tree, only)
  if (unusable.length > 0) return { names: [], problems: unusable }
  if (!sources.some(({ path }) => path === only)) {
    const remedy = 'check the name, or the folder you are in'
    return { names: [], problems: [errorAt({ path: only, line: 1 }, 'there is no such file', remedy)] }
  }
  const name = only.replace(/@?\.[a-z]+$/, '').replaceAll(/[^\w.-]+/g, '-')
  const draft = translateQuadletSet({ name, files: sources, only, cluster })
  const own = draft.services.find(({ path }) => path === only)
  const owner = own && owners.get(own.name)
  if ((use === 'submit' || use === 'start') && own !== undefined && owner !== undefined) {
    const message = `${own.name} belongs to the application ${owner}/, so this file is not sent`
    const remedy = 'to deploy a change: fleetctl apply DIRECTORY; for another unit, rename the file'
    return { names: [nameOf(own)], problems: [warningAt({ path: only, line: 1 }, message, remedy)] }
  }
  // Commands such as `stop` need only unit names, so the files that the units refer to are not read.
  const { units, problems } = isSubmitting(use)
    ? buildForSubmission(tree, draft, cluster, instance)
    : buildClusterUnits(draft, new Map(draft.beside.map((path) => [path, { kind: 'folder' }])), cluster)
  const isMeant = (unit: QuadletUnit): boolean => {
    if (use === 'submit' || unit.path === only) return true
    if (isSubmitting(use)) return !isTemplate(nameOf(unit))
    return use === 'act' && (unit.path === undefined ? cluster.has(nameOf(unit)) : isInPod(draft, unit.path))
  }
  // `apply` makes another text from the same file. With that one, a failure can be cited at its line.
  const asDeployed = (unit: QuadletUnit): QuadletUnit =>
    !isSubmitting(use) && owners.has(unit.name) ? { ...unit, text: renderOptions(cluster.get(unit.name) ?? []) } : unit
  return { names: units.filter(isMeant).map(nameOf), units: units.map(asDeployed), sources, problems }
}

/** Whether the argument names a pod, and this container belongs to it. */
function isInPod({ set, services }: TranslatedQuadletSet, container: string): boolean {
  const pod = services.find(({ path }) => path === set.only && path.endsWith('.pod'))?.name ?? ''
  return services.some(({ path, needs }) => path === container && needs.includes(pod))
}

/** Translates the Quadlet files among a command's arguments, and presents the results as ordinary unit files. */

import {
  buildClusterUnits,
  type ClusterUnits,
  type QuadletFile,
  type QuadletFileSet,
  type QuadletProblem,
  type QuadletUnit,
  sourceDirectoryOfUnit,
  type TranslatedQuadletSet,
  translateQuadletSet,
  unitsFromSourceDirectory,
} from '@cluster/quadlet'
import { hasFleetUnitType } from '@cluster/unit-file'
import { isQuadletArgument, quadletSuffix } from './quadlet-types.ts'
import { createMemoryFileReader, type UnitFileReader } from './read-unit-files.ts'
import { findPrivateSources, readShippedFiles } from './shipped-files.ts'
import { isTemplate } from './unit-argument.ts'

export type QuadletArguments = {
  /** The arguments, with unit paths in place of Quadlet files and folders. */
  readonly args: readonly string[]
  /** The original reader, extended by the texts of the generated units. */
  readonly files: UnitFileReader
  /** Paths are relative to the current folder, like the arguments. */
  readonly problems: readonly QuadletProblem[]
}

/** `submit` and `start` need the named units and their dependencies; `act` (stop, status, …) only the units. */
export type QuadletCommandKind = 'submit' | 'start' | 'act'

/** Replaces each Quadlet file or folder among the arguments by the units that it generates. */
export async function expandQuadletArguments(
  args: readonly string[],
  files: UnitFileReader,
  use: QuadletCommandKind,
  cluster: ClusterUnits,
): Promise<QuadletArguments> {
  const texts = new Map<string, string>()
  const problems: QuadletProblem[] = []
  const expanded: string[] = []
  for (const arg of args) {
    // Prefer the stored units that were generated from this folder: its local files may be gone or broken now.
    const known = use === 'act' && arg.endsWith('/') ? unitsFromSourceDirectory(cluster, folderName(arg) ?? '') : []
    if (known.length > 0) {
      expanded.push(...known.filter((name) => !isTemplate(name)))
      continue
    }
    const found = isQuadletArgument(arg) ? await readQuadlet(arg, files) : undefined
    if (found === undefined) {
      expanded.push(arg)
      continue
    }
    const { folder, draft: asked, instance } = found
    const draft = asPartOfFolder(asked, folderName(folder), cluster)
    const needed = new Set(asked.services.map(({ path }) => path))
    // Commands such as `stop` (`act`) need only unit names, so the files that the units refer to are not read.
    const beside =
      use === 'act'
        ? new Map(draft.beside.map((path) => [path, isFolder]))
        : await readShippedFiles(files, folder, draft)
    const { units, problems: own } = buildClusterUnits(draft, beside, cluster)
    const exposed = use === 'act' ? [] : await findPrivateSources(files, folder, draft)
    problems.push(...[...own, ...exposed].map((problem) => ({ ...problem, path: `${folder}${problem.path}` })))
    for (const { name, text } of units) texts.set(`${folder}${name}`, text)
    const isAsked = (path: string | undefined): boolean => {
      if (use !== 'act' || asked.set.only === undefined) return path === undefined || needed.has(path)
      if (asked.set.only.endsWith('.pod') && path?.endsWith('.container') === true) return isInPod(asked, path)
      // The unit without a source path is a helper that installs referenced files, such as env files, on the machine.
      // Skip it if it serves a whole folder, because the folder's other units still need it.
      return path === asked.set.only || (path === undefined && draft === asked)
    }
    const isMeant = ({ name, path }: QuadletUnit): boolean =>
      isAsked(path) && (use === 'submit' || instance !== undefined || !isTemplate(name))
    expanded.push(...units.filter(isMeant).map(({ name }) => `${folder}${nameOf(name, instance)}`))
  }
  const generated = createMemoryFileReader(texts)
  const readerOf = (path: string): UnitFileReader => (texts.has(path) ? generated : files)
  // A generated text already includes the Quadlet file's drop-ins.
  const dropIns = (path: string) => readerOf(path).dropIns(path)
  return { args: expanded, files: { ...files, read: (path) => readerOf(path).read(path), dropIns }, problems }
}

/**
 * If a Quadlet file's folder was submitted as a whole before, translates the whole folder again. The generated units
 * then equal the stored ones, so none is rescheduled.
 */
function asPartOfFolder(
  draft: TranslatedQuadletSet,
  named: string | undefined,
  cluster: ClusterUnits,
): TranslatedQuadletSet {
  const { only, files } = draft.set
  // The current folder has no name in the argument, so look up which stored folder these units belong to.
  const name = named ?? draft.services.flatMap((service) => sourceDirectoryOfUnit(cluster, service.name) ?? [])[0]
  const units = name === undefined ? [] : unitsFromSourceDirectory(cluster, name)
  if (only === undefined || name === undefined || units.length === 0 || draft.services.length === 0) return draft
  const whole = translateQuadletSet({ name, files })
  const isHere = (unit: string): boolean =>
    unit === `${name}-files.service` || unit.includes('@') || whole.services.some((service) => service.name === unit)
  return named !== undefined || units.every(isHere) ? whole : draft
}

/** Whether a container belongs to the pod that the argument names. */
function isInPod({ set, services }: TranslatedQuadletSet, container: string): boolean {
  const pod = services.find(({ path }) => path === set.only)?.name ?? ''
  return services.some(({ path, needs }) => path === container && needs.includes(pod))
}

/** The sanitised last path element, which names the folder's units as a group; `undefined` for `./` and `../`. */
function folderName(folder: string): string | undefined {
  const last = folder.split('/').findLast((part) => /[^.]/.test(part))
  return last === undefined ? undefined : nameOnMachines(last)
}

const isFolder = { kind: 'folder' } as const

const nameOf = (unit: string, instance: string | undefined): string =>
  instance === undefined ? unit : unit.replace('@.', `@${instance}.`)

type ReadQuadlet = { readonly folder: string; readonly draft: TranslatedQuadletSet; readonly instance?: string }

/** Reads a Quadlet file or folder and makes a first translation into units; `undefined` if it has no Quadlet files. */
async function readQuadlet(arg: string, files: UnitFileReader): Promise<ReadQuadlet | undefined> {
  const folder = arg.slice(0, arg.lastIndexOf('/') + 1)
  const name = arg.slice(folder.length)
  const found = await readQuadletFolder(files, folder)
  if (name === '') {
    if (!found.some(({ path }) => quadletSuffix.test(path))) return undefined
    const own = folderName(folder)
    if (own !== undefined) return { folder, draft: translateQuadletSet({ name: own, files: found }) }
    // Refuse a Quadlet folder given as `./` or `../`: with a default name, different folders would collide.
    return refused(folder, '', 'the folder has no name here', 'name it from outside, such as ../shop/')
  }
  // web@1.container is an instance of web@.container, unless it has a file of its own.
  const [, instance] = /@([^@]+)\.[a-z]+$/.exec(name) ?? []
  const hasOwn = instance === undefined || found.some(({ path }) => path === name)
  const only = hasOwn ? name : name.replace(`@${instance}.`, '@.')
  if (!found.some(({ path }) => path === only)) {
    return refused(folder, only, 'there is no such file', 'check the name, or the folder you are in')
  }
  const draft = translateQuadletSet({ name: nameOnMachines(only.replace(/@?\.[a-z]+$/, '')), files: found, only })
  return hasOwn ? { folder, draft } : { folder, draft, instance }
}

function refused(folder: string, path: string, message: string, remedy: string): ReadQuadlet {
  const problem = { severity: 'error', kind: 'missing-file', path, line: 1, message, remedy } as const
  const set: QuadletFileSet = { name: '', files: [] }
  return { folder, draft: { set, services: [], problems: [problem], beside: [] } }
}

const nameOnMachines = (name: string): string => name.replaceAll(/[^\w.-]+/g, '-')

/** Reads the Quadlet files, drop-ins and unit files of `folder`, which ends in a slash or is empty for `./`. */
export async function readQuadletFolder(files: UnitFileReader, folder: string): Promise<readonly QuadletFile[]> {
  const paths = [...(await files.glob(`${folder}*`)), ...(await files.glob(`${folder}*.d/*.conf`))]
  const wanted = paths.filter((path) => quadletSuffix.test(path) || hasFleetUnitType(path) || path.endsWith('.conf'))
  const read = await Promise.all(
    wanted.map(async (path) => {
      const file = await files.read(path)
      return file.kind === 'text' ? [{ path: path.slice(folder.length), text: file.text }] : []
    }),
  )
  return read.flat().filter(({ path }) => !path.endsWith('.conf') || path.includes('/'))
}

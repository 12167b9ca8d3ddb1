/** Quadlet files of this computer as units: the arguments that name them, and what a command reads under those names. */

import {
  type ClusterUnits,
  draftQuadlet,
  type FileBeside,
  finishQuadlet,
  folderOfUnit,
  type QuadletDraft,
  type QuadletFile,
  type QuadletProblem,
  type QuadletSet,
  type QuadletUnit,
  unitsOfFolder,
} from '@cluster/quadlet'
import { hasFleetUnitType } from '@cluster/unit-file'
import { isQuadletArgument, quadletSuffix } from './quadlet-types.ts'
import type { UnitFileReader } from './read-unit-files.ts'
import { isTemplate } from './unit-argument.ts'

export type QuadletArguments = {
  /** With names of units in the place of Quadlet files and folders. */
  readonly args: readonly string[]
  /** As they are on this computer, and what the units are made of. */
  readonly files: UnitFileReader
  /** With paths as a person knows them. */
  readonly problems: readonly QuadletProblem[]
}

/** What a command does with units: bring them with all that they need, or only act on the ones that are named. */
export type QuadletUse = 'submit' | 'start' | 'act'

/** More than this is no configuration, and the store would not take it. */
const besideBytesMax = 512 * 1024

/** Puts units in the place of the Quadlet files and folders among the arguments. */
export async function unitsForQuadlet(
  args: readonly string[],
  files: UnitFileReader,
  use: QuadletUse,
  cluster: ClusterUnits,
): Promise<QuadletArguments> {
  const texts = new Map<string, string>()
  const problems: QuadletProblem[] = []
  const expanded: string[] = []
  for (const arg of args) {
    // The cluster knows what came with a folder, also if files were removed or spoilt since.
    const known = use === 'act' && arg.endsWith('/') ? unitsOfFolder(cluster, folderName(arg) ?? '') : []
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
    // Who acts on units needs their names alone.
    const beside =
      use === 'act' ? new Map(draft.beside.map((path) => [path, isFolder])) : await readBeside(files, folder, draft)
    const { units, problems: own } = finishQuadlet(draft, beside, cluster)
    problems.push(...own.map((problem) => ({ ...problem, path: `${folder}${problem.path}` })))
    for (const { name, text } of units) texts.set(`${folder}${name}`, text)
    const isAsked = (path: string | undefined): boolean => {
      if (use !== 'act' || asked.set.only === undefined) return path === undefined || needed.has(path)
      if (asked.set.only.endsWith('.pod') && path?.endsWith('.container') === true) return isInPod(asked, path)
      // The other units of a folder follow the one that writes its files.
      return path === asked.set.only || (path === undefined && draft === asked)
    }
    const isMeant = ({ name, path }: QuadletUnit): boolean =>
      isAsked(path) && (use === 'submit' || instance !== undefined || !isTemplate(name))
    expanded.push(...units.filter(isMeant).map(({ name }) => `${folder}${nameOf(name, instance)}`))
  }
  return {
    args: expanded,
    files: {
      ...files,
      read: async (path) => {
        const text = texts.get(path)
        return text === undefined ? await files.read(path) : { kind: 'text', text }
      },
      // Those of the Quadlet file are in the text.
      dropIns: async (path) => (texts.has(path) ? [] : await files.dropIns(path)),
    },
    problems,
  }
}

/** A file of a folder that is in the cluster makes the same units as that folder, so that nothing moves. */
function asPartOfFolder(draft: QuadletDraft, named: string | undefined, cluster: ClusterUnits): QuadletDraft {
  const { only, files } = draft.set
  // From inside, a folder is known by its units: all of them have their files here.
  const name = named ?? draft.services.flatMap((service) => folderOfUnit(cluster, service.name) ?? [])[0]
  const units = name === undefined ? [] : unitsOfFolder(cluster, name)
  if (only === undefined || name === undefined || units.length === 0 || draft.services.length === 0) return draft
  const whole = draftQuadlet({ name, files })
  const isHere = (unit: string): boolean =>
    unit === `${name}-files.service` || unit.includes('@') || whole.services.some((service) => service.name === unit)
  return named !== undefined || units.every(isHere) ? whole : draft
}

/** Whether a container is one of the pod that is meant. */
function isInPod({ set, services }: QuadletDraft, container: string): boolean {
  const pod = services.find(({ path }) => path === set.only)?.name ?? ''
  return services.some(({ path, needs }) => path === container && needs.includes(pod))
}

/** Undefined for the current folder, and for those above it. */
function folderName(folder: string): string | undefined {
  const last = folder.split('/').findLast((part) => /[^.]/.test(part))
  return last === undefined ? undefined : nameOnMachines(last)
}

const isFolder = { kind: 'folder' } as const

const nameOf = (unit: string, instance: string | undefined): string =>
  instance === undefined ? unit : unit.replace('@.', `@${instance}.`)

/** Undefined for a folder without Quadlet files, which is none of ours. */
async function readQuadlet(
  arg: string,
  files: UnitFileReader,
): Promise<{ readonly folder: string; readonly draft: QuadletDraft; readonly instance?: string } | undefined> {
  const folder = arg.slice(0, arg.lastIndexOf('/') + 1)
  const name = arg.slice(folder.length)
  const found = await quadletFilesIn(files, folder)
  if (name === '') {
    if (!found.some(({ path }) => quadletSuffix.test(path))) return undefined
    const own = folderName(folder)
    if (own !== undefined) return { folder, draft: draftQuadlet({ name: own, files: found }) }
    // Two folders must not share one name in the cluster.
    return refused(folder, '', 'the folder has no name here', 'name it from outside, such as ../shop/')
  }
  // web@1.container is an instance of web@.container, unless it has a file of its own.
  const [, instance] = /@([^@]+)\.[a-z]+$/.exec(name) ?? []
  const hasOwn = instance === undefined || found.some(({ path }) => path === name)
  const only = hasOwn ? name : name.replace(`@${instance}.`, '@.')
  if (!found.some(({ path }) => path === only)) {
    return refused(folder, only, 'there is no such file', 'check the name, or the folder you are in')
  }
  const draft = draftQuadlet({ name: nameOnMachines(only.replace(/@?\.[a-z]+$/, '')), files: found, only })
  return hasOwn ? { folder, draft } : { folder, draft, instance }
}

function refused(
  folder: string,
  path: string,
  message: string,
  remedy: string,
): { readonly folder: string; readonly draft: QuadletDraft } {
  const problem = { severity: 'error', kind: 'missing-file', path, line: 1, message, remedy } as const
  const set: QuadletSet = { name: '', files: [] }
  return { folder, draft: { set, services: [], problems: [problem], beside: [] } }
}

const nameOnMachines = (name: string): string => name.replaceAll(/[^\w.-]+/g, '-')

/** The Quadlet files of a folder with their drop-ins, and its units; the folder ends in a slash or is the current one. */
export async function quadletFilesIn(files: UnitFileReader, folder: string): Promise<readonly QuadletFile[]> {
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

/** What the services name beside their files. A folder comes with all that is in it. */
async function readBeside(
  files: UnitFileReader,
  folder: string,
  { beside }: QuadletDraft,
): Promise<ReadonlyMap<string, FileBeside>> {
  const found = new Map<string, FileBeside>()
  let bytes = 0
  const take = async (path: string): Promise<void> => {
    const file = await files.read(`${folder}${path}`)
    if (file.kind === 'absent' || found.has(path)) return
    bytes += file.kind === 'text' ? new TextEncoder().encode(file.text).length : 0
    found.set(path, bytes > besideBytesMax ? tooMuch : file)
  }
  for (const path of beside) {
    if (path === '.' || (await files.isFolder(`${folder}${path}`))) {
      found.set(path, isFolder)
      for (const file of await files.glob(path === '.' ? `${folder}**` : `${folder}${path}/**`)) {
        if (bytes <= besideBytesMax && !quadletSuffix.test(file)) await take(file.slice(folder.length))
      }
    } else await take(path)
  }
  return found
}

const tooMuch = {
  kind: 'unreadable',
  why: `with it the files have more than ${besideBytesMax / 1024} KiB`,
  remedy: 'put data into an image, or on the machines',
} as const

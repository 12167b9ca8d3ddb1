/**
 * Reads Quadlet files and applications for `lint`, with the functions that `start` and `apply` use. Lint then checks the
 * generated units with the plain ones, and reports every finding at a line of the user's own file.
 */

import { findHiddenUnitDirectory, isResolvedByApply, readUnitSources, type SourceProblem } from '@cluster/rollout'
import { type LintFile, type LintFinding, type QuadletFile, translateQuadlet } from '@cluster/unit-file'
import {
  type ClusterUnits,
  createSourceLineFinder,
  decodeBytes,
  directoryOf,
  fileNameOf,
  findIgnoredUnitFiles,
  isDropInPath,
  isError,
  isQuadletFile,
  needsApply,
  readOptionsOrEmpty,
  type SourceLineFinder,
  translateQuadletSet,
} from '@cluster/unit-file/internal'
import { readApplication } from './read-application.ts'
import type { LocalDirectory, UnitFileReader } from './read-unit-files.ts'
import { buildForSubmission } from './shipped-files.ts'

/** The files to lint, and the means to read what lies beside them. */
export type LintSources = {
  /** The files to report on. */
  readonly asked: readonly LintFile[]
  /** The arguments that are directories, normalized: with a slash at the end, or empty for `./`. */
  readonly directories: readonly string[]
  readonly files: UnitFileReader
}

type DirectoryLint = {
  /** The units that are made from the Quadlet files. */
  readonly generated: readonly LintFile[]
  /** Whether one of the asked files is linted as it is, and not as part of a generated unit. */
  readonly isPlain: (file: LintFile) => boolean
  /** Whether a finding holds, given what `start` or `apply` adds to the units. */
  readonly holds: (finding: LintFinding) => boolean
  /** Moves the findings in generated units to the user's files, and adds the problems of `start` and `apply`. */
  readonly complete: (findings: readonly LintFinding[]) => readonly LintFinding[]
}

/** A directory, or one file of it, that `start` or `apply` reads as a whole. */
type Scope = {
  readonly folder: string
  readonly only?: string | undefined
  /** Set for an application. */
  readonly applyProblems?: readonly SourceProblem[] | undefined
}

type Generated = QuadletFile & { readonly folder: string; readonly find: SourceLineFinder }

/** Whether the file is a Quadlet file, or a drop-in of one. */
const isQuadletSource = (path: string): boolean => isQuadletFile(`.${fileNameOf(ownerOf(path))}`)

/** For a drop-in, the path of its directory without `.d`; for any other file, its own path. */
const ownerOf = (path: string): string => (isDropInPath(path) ? directoryOf(path).slice(0, -'.d/'.length) : path)

const isBelow = (path: string, folder: string): boolean =>
  path.startsWith(folder) && !/^(?:\.\.)?\//.test(path.slice(folder.length))

/** The files that `apply` takes from a directory, and the unit files and drop-ins that it leaves out for their suffix. */
export function listFilesToLint({ name, tree }: LocalDirectory) {
  const { sources, unusable, paths } = readUnitSources(tree, undefined)
  const isForDropIns = (directory: string): boolean =>
    isDropInPath(`${directory}a.conf`) || /[./](?:target|slice|swap|scope)\.d\/$/.test(directory)
  const taken = new Set([...sources, ...findIgnoredUnitFiles(paths)].map(({ path }) => path))
  const isLinted = (path: string): boolean => taken.has(path) || isForDropIns(`/${name}/${directoryOf(path)}`)
  const files = paths.filter((path) => tree.get(path)?.kind === 'file' && isLinted(path))
  const hidden = files.length === 0 ? findHiddenUnitDirectory(tree) : undefined
  return { paths: files.sort(), unusable, hidden, isDropInDirectory: isForDropIns(`/${name}/`) }
}

export async function readDirectoriesForLint(input: LintSources): Promise<DirectoryLint> {
  const asked = input.asked.map(({ path, text }) => ({
    path,
    text: typeof text === 'string' ? text : decodeBytes(text),
  }))
  const scopes = await findScopes(asked, input)
  const units = new Map<string, Generated>()
  const problems: SourceProblem[] = []
  for (const scope of scopes) {
    const translated = await translateScope(scope, asked, input.files)
    for (const unit of translated.units) if (!units.has(unit.path)) units.set(unit.path, unit)
    problems.push(...translated.problems, ...(scope.applyProblems ?? []))
  }
  const texts = new Map(asked.map(({ path, text }) => [path, text]))
  const isInside = (path: string): boolean => input.directories.some((directory) => path.startsWith(directory))
  return {
    generated: [...units.values()].map(({ path, text }) => ({ path, text })),
    isPlain: ({ path }) => !isQuadletSource(path) && !(isDropInPath(path) && units.has(ownerOf(path))),
    holds: (finding) =>
      scopes
        .filter(({ folder, only }) =>
          only === undefined || units.has(finding.path)
            ? finding.path.startsWith(folder)
            : finding.path === folder + only,
        )
        .every(({ applyProblems }) => !(applyProblems ? isResolvedByApply(finding) : resolvedByStart.has(finding.id))),
    complete: (findings) => {
      const moved = findings.flatMap((finding) => moveToSource(finding, units.get(finding.path), texts))
      const added = problems
        .filter(({ path }) => texts.has(path) || isInside(path))
        .map((each) => toLintFinding(each, texts))
      const keyOf = ({ path, range, message }: LintFinding): string =>
        `${path}:${range.start.line}:${range.start.column}:${message}`
      const said = new Set(moved.map(({ path, message }) => `${path}:${message}`))
      const lineOf = ({ path, range }: LintFinding): string => `${path}:${range.start.line}`
      const refused = new Set(moved.filter(isError).map(lineOf))
      const fresh = added.filter((each) => !said.has(`${each.path}:${each.message}`) && !refused.has(lineOf(each)))
      const order = new Map(asked.map(({ path }, index) => [path, index]))
      // A drop-in for a whole type is part of several units.
      return [...new Map([...moved, ...fresh].map((each) => [keyOf(each), each])).values()].sort(
        (one, other) =>
          (order.get(one.path) ?? 0) - (order.get(other.path) ?? 0) || one.range.start.line - other.range.start.line,
      )
    },
  }
}

/** `start` keeps the units of a Quadlet file together and with their data, and reads their [Install]. */
const resolvedByStart: ReadonlySet<string> = new Set(['UF070', 'UF119', 'UF131'])

/**
 * A directory is an application, and so is a file with a key that only `apply` accepts. A directory without unit files of
 * its own may be a collection, so its subdirectories are tried.
 */
async function findScopes(asked: readonly QuadletFile[], input: LintSources): Promise<readonly Scope[]> {
  const { directories, files } = input
  const isForApply = ({ text }: QuadletFile): boolean =>
    text.includes('[X-Fleet]') && needsApply({ options: readOptionsOrEmpty(text) })
  const checkApplication = async (folder: string, only = ''): Promise<readonly SourceProblem[]> => {
    const cluster = await findForeignUnits(folder, asked, files)
    const read = await readApplication(files, folder + only || './', { name: 'app', cluster, skipsLint: true })
    return read.ok ? read.value.warnings : read.error
  }
  const scopes: Scope[] = []
  // `folders` grows during the loop.
  const folders = [...directories]
  for (const folder of folders) {
    const inside = asked.filter(({ path }) => isBelow(path, folder))
    const isOwn = ({ path }: QuadletFile): boolean => directoryOf(ownerOf(path)) === folder
    const own = inside.filter(isOwn)
    const isApplication = own.length > 0 || inside.some(isForApply)
    const applyProblems = isApplication ? await checkApplication(folder) : undefined
    const below = inside
      .filter((file) => !isOwn(file))
      .flatMap(({ path }) => /^[^/]+\//.exec(path.slice(folder.length)) ?? [])
    if (applyProblems && (own.length > 0 || !applyProblems.some(isError))) scopes.push({ folder, applyProblems })
    else folders.push(...new Set(below.map((name) => folder + name)))
  }
  for (const file of asked.filter(({ path }) => !directories.some((directory) => isBelow(path, directory)))) {
    const folder = directoryOf(ownerOf(file.path))
    const only = fileNameOf(ownerOf(file.path))
    // A text from stdin has no mode, and no directory for `apply` to read.
    const isOnDisk = () => input.asked.some(({ path, mode }) => path === file.path && mode !== undefined)
    if (isForApply(file))
      scopes.push({ folder, only, applyProblems: isOnDisk() ? await checkApplication(folder, only) : [] })
    // A drop-in for a whole type, such as `container.d/10.conf`, applies to the whole directory.
    else if (isQuadletSource(file.path)) scopes.push(isQuadletFile(only) ? { folder, only } : { folder })
  }
  return scopes
}

async function translateScope(
  { folder, only, applyProblems }: Scope,
  asked: readonly QuadletFile[],
  files: UnitFileReader,
): Promise<{ readonly units: readonly Generated[]; readonly problems: readonly SourceProblem[] }> {
  const tree = (await files.openDirectory(folder))?.tree ?? new Map()
  const read = readUnitSources(tree, only)
  // The asked text counts: it may come from stdin, or have been fixed.
  const own = asked
    .filter(({ path }) => path.startsWith(folder))
    .map(({ path, text }) => ({ path: path.slice(folder.length), text }))
    .filter(({ path }) => path === only || read.sources.some((file) => file.path === path))
  const sources = [...own, ...read.sources.filter(({ path }) => !own.some((file) => file.path === path))]
  if (!sources.some(({ path }) => isQuadletFile(path))) return { units: [], problems: [] }
  const cluster = await findForeignUnits(folder, asked, files)
  const draft = translateQuadletSet({ name: 'app', files: sources, only, cluster })
  const problems = applyProblems ? [] : buildForSubmission(tree, draft).problems
  const units = draft.services
    .filter(({ path }) => isQuadletFile(path))
    .map(({ name, path, text }) => ({
      text,
      folder,
      path: `${folder}${directoryOf(path)}${name}`,
      find: createSourceLineFinder(sources, name, path),
    }))
  return { units, problems: problems.map((problem) => ({ ...problem, path: `${folder}${problem.path}` })) }
}

/**
 * The units of the networks, volumes and pods of other directories. `apply` finds them in the cluster, which lint does not
 * ask; it looks among the linted files, and in the directories beside this one.
 */
async function findForeignUnits(
  folder: string,
  asked: readonly QuadletFile[],
  files: UnitFileReader,
): Promise<ClusterUnits> {
  const linted = asked.map(({ path }) => path)
  const own = [...linted.filter((path) => isBelow(path, folder)), ...(await files.glob(`${folder}*`))].map(fileNameOf)
  const known = [...linted, ...(await files.glob(`${folder}../*/*.network`))].map(fileNameOf)
  const foreign = known.filter((name) => /\.(?:network|volume|pod)$/.test(name) && !own.includes(name))
  const { services } = translateQuadlet(foreign.map((path) => ({ path, text: '' })))
  return new Map(services.map(({ name, text }) => [name, readOptionsOrEmpty(text)]))
}

function moveToSource(
  finding: LintFinding,
  unit: Generated | undefined,
  texts: ReadonlyMap<string, string>,
): readonly LintFinding[] {
  if (unit === undefined) return [finding]
  const { start, end } = finding.range
  const generated = unit.text.split('\n')[start.line - 1] ?? ''
  const part = generated.slice(start.column - 1, end.column - 1)
  const found = unit.find(generated, /\$\{?\w+|%\w/.exec(part)?.[0] ?? part.replace(/^"|"$/g, ''))
  const path = `${unit.folder}${found.path}`
  const source = texts.get(path)?.split('\n')[found.line - 1]
  if (source === undefined || (!found.isVerbatim && aboutGeneratedLines.has(finding.id))) return []
  const range =
    source === generated && start.line === end.line
      ? { start: { ...start, line: found.line }, end: { ...end, line: found.line } }
      : wholeLine(found.line, source)
  return [{ ...finding, path, range, fix: undefined }]
}

/** Findings about dependencies and hardening, which the user cannot follow where the translation has written the line. */
const aboutGeneratedLines: ReadonlySet<string> = new Set(['UF067', 'UF069', 'UF115', 'UF117', 'UF118'])

const wholeLine = (line: number, text = '') => ({
  start: { line, column: 1 },
  end: { line, column: text.trimEnd().length + 1 },
})

/** A problem of `apply` or `start` as a finding, which marks the whole line if `texts` has its file. */
export function toLintFinding(
  { path, line, severity, message, remedy }: SourceProblem,
  texts: ReadonlyMap<string, string>,
) {
  const range = wholeLine(line, texts.get(path)?.split('\n')[line - 1])
  return { id: severity === 'error' ? 'QL001' : 'QL002', severity, path, range, message, remedy } as const
}

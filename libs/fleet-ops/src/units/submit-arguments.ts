/** Resolves the arguments of submit, load and start, which may also name files that the cluster does not have yet. */
import { err, ok, type Result } from '@cluster/prelude'
import type { OpsContext } from '../context.ts'
import { expandFileGlobs, type UnitFileReader } from '../files/read-unit-files.ts'
import {
  baseName,
  isTemplate,
  parseUnitArguments,
  siblingPath,
  type UnitArgument,
  unitAndTemplatePaths,
} from '../files/unit-argument.ts'
import { selectUnitsToRun } from './load-only.ts'
import { isBareName, parseName, resolveName, toUnitSelection } from './resolve-names.ts'
import type { SubmissionError, SubmitCommandName } from './submission.ts'

export type SubmitArguments = {
  readonly units: readonly UnitArgument[]
  /** The stored units that no argument names by itself, and those of them that `start` only loads. */
  readonly implied: ReadonlySet<string>
  readonly loadOnly: ReadonlySet<string>
}

/** A command with its arguments. */
export type SubmitInput = {
  /** Decides the target state: `inactive`, `loaded` or `launched`. */
  readonly verb: SubmitCommandName
  /** Paths of unit files, or names as `resolveNames` takes them. */
  readonly args: readonly string[]
  readonly files: UnitFileReader
  /** Replace a stored unit whose file differs. Default: false. */
  readonly replace?: boolean | undefined
}

/** Expands templates, applications and patterns to their stored units. A pattern adds the files that it matches. */
export async function resolveSubmitArguments(
  context: OpsContext,
  options: SubmitInput,
): Promise<Result<SubmitArguments, SubmissionError>> {
  const { verb, args, files, replace } = options
  const paths: string[] = []
  const implied = new Set<string>()
  const loadOnly = new Set<string>()
  for (const typed of args) {
    const resolved = (await namesFiles(typed, options)) ? undefined : await resolveName({ ...context, files }, typed)
    if (resolved?.kind === 'application' && (replace || !resolved.exists)) {
      const isDeployable = resolved.exists || (await files.openDirectory(typed)) !== undefined
      return err({ kind: isDeployable ? 'needs-apply' : 'no-application', path: typed })
    }
    const local = await expandFileGlobs([typed], files)
    if (resolved === undefined || resolved.kind === 'unit' || !resolved.exists) {
      paths.push(...local)
      continue
    }
    const selection = toUnitSelection([resolved])
    const chosen = await selectUnitsToRun(context, selection)
    const fileNames = new Set(local.map(baseName))
    // The file of a matched unit is read, for the warning that it differs.
    for (const name of selection.implied) if (!fileNames.has(name)) implied.add(name)
    for (const { name } of chosen.loadOnly) loadOnly.add(name)
    // A pattern that matches files replaces only the units of those files.
    const isMeant = (name: string): boolean =>
      !replace || local.includes(typed) || unitAndTemplatePaths(name, name).some((file) => fileNames.has(file))
    for (const { name } of [...chosen.loadOnly, ...chosen.toRun])
      if (isMeant(name)) paths.push(siblingPath(typed, name))
    paths.push(...local.filter((path) => path !== typed && (verb === 'submit' || !isTemplate(path))))
  }
  for (const { name } of args.map(parseName)) {
    implied.delete(name)
    loadOnly.delete(name)
  }
  return ok({ units: parseUnitArguments(paths), implied, loadOnly })
}

/** Whether an argument can only mean unit files or single units, so that it needs no lookup. */
async function namesFiles(typed: string, { verb, files }: SubmitInput): Promise<boolean> {
  const { kind, name } = parseName(typed)
  if (kind === 'application') return false
  if (kind === 'pattern') return verb === 'submit' && typed.includes('/')
  if (kind === 'unit') return !isBareName(baseName(typed)) || (await files.exists(siblingPath(typed, name)))
  // As in fleet 1.0, `web@.service` is the template's own file, which cannot be started.
  return verb === 'submit' || typed.endsWith(name)
}

/** `apply` and `diff` of `FleetOps`: build, plan and commit, with every failure as an error. */

import type { ApplicationPlan } from '@cluster/fleet-api'
import { createSourceTree, type SourceEntry } from '@cluster/rollout'
import type { OpsContext } from '../context.ts'
import { FleetOpsError, refusedError } from '../errors.ts'
import { buildApplication } from '../files/build-application.ts'
import { readApplication } from '../files/read-application.ts'
import type { LocalDirectory } from '../files/read-unit-files.ts'
import { commitRevision } from './commit-revision.ts'
import { type PlanOptions, pruneRefusal } from './plan-revision.ts'
import { findImagesToBuild, previewApplication } from './preview.ts'
import { readRevisionFacts } from './revision-facts.ts'

/**
 * The contents of an application's directory by relative path: unit files, Quadlet files and plain files, or a Compose
 * project. An object in place of the content can make a file executable, and stream a large one.
 */
export type ApplicationFiles = Readonly<Record<string, string | Uint8Array | SourceEntry>>

/** `openDirectory` is absent in a browser. */
export type FilesContext = OpsContext & {
  readonly openDirectory?: ((path: string) => LocalDirectory | undefined) | undefined
}

type SourceOptions = PlanOptions & { readonly overlays?: readonly string[] | undefined }

async function build(
  context: FilesContext,
  name: string,
  files: ApplicationFiles | string,
  options: SourceOptions,
  unpullable: readonly string[],
) {
  const { openDirectory } = context
  const { overlays = [], secrets } = options
  if (typeof files !== 'string') {
    if (overlays.length > 0)
      throw new FleetOpsError(
        'fleet-ops/invalid-argument',
        'options.overlays needs files to be the path of a directory',
      )
    const facts = await readRevisionFacts(context, secrets)
    return await buildApplication({ ...facts, name, unpullable, directoryName: name, files: createSourceTree(files) })
  }
  if (openDirectory === undefined)
    throw new FleetOpsError('fleet-ops/invalid-argument', 'files is a path, which a browser cannot read', {
      hint: 'give the contents of the files by their names',
    })
  const facts = await readRevisionFacts(context, secrets)
  return await readApplication({ openDirectory: async (path) => openDirectory(path) }, files, {
    ...facts,
    name,
    overlays,
    unpullable,
  })
}

/** Builds a revision from `files`, and plans it. */
export async function previewFiles(
  context: FilesContext,
  name: string,
  files: ApplicationFiles | string,
  options: SourceOptions,
) {
  const first = await buildAndPlan(context, name, files, options, [])
  const unpullable = findImagesToBuild(first.built, first.preview.plan)
  const { built, preview } =
    unpullable.length === 0 ? first : await buildAndPlan(context, name, files, options, unpullable)
  return { ...preview, warnings: built.warnings }
}

async function buildAndPlan(
  context: FilesContext,
  name: string,
  files: ApplicationFiles | string,
  options: SourceOptions,
  unpullable: readonly string[],
) {
  const built = await build(context, name, files, options, unpullable)
  if (!built.ok) {
    const problems = built.error.filter(({ severity }) => severity === 'error')
    const lines = problems.map(({ path, line, message }) => `${path === '' ? name : `${path}:${line}`}: ${message}`)
    throw new FleetOpsError('fleet-ops/invalid-unit', lines.join('\n'), { hint: problems[0]?.remedy, problems })
  }
  const { overlays: _, ...planOptions } = options
  const preview = await previewApplication(context, built.value, { ...planOptions, isNamed: true })
  return { built: built.value, preview }
}

/** Builds a revision from `files` and commits it. Resolves to the committed plan. */
export async function commitFiles(
  context: FilesContext,
  name: string,
  files: ApplicationFiles | string,
  options: SourceOptions,
): Promise<ApplicationPlan> {
  const { plan, content, secrets } = await previewFiles(context, name, files, options)
  if (plan.refusals.length > 0) throw refusedError(plan.refusals)
  if (plan.pruned.length > 0 && !options.mayPrune) throw refusedError([pruneRefusal(plan)])
  const { overlays: _, ...commitOptions } = options
  return await commitRevision(context, plan, content, { ...commitOptions, isNamed: true, secrets })
}

/** Makes a build depend on the builds of the application whose images its Containerfile reads. */
import { decodeBytes, findBuildPaths, isBuiltFrom, unitsNamedBy } from '@cluster/unit-file/internal'
import { readContent } from './blob-collector.ts'
import { type Draft, isInstantiated, withLines } from './draft.ts'
import { pendingFileSetDirectory } from './file-sets.ts'
import { errorAt, type SourceProblem } from './problem.ts'
import type { SourceTree } from './source-tree.ts'

/**
 * Adds `Requires=` and `After=`, so that a build runs after its bases, and again when they change. Refuses a cycle.
 *
 * @param place the directory on the machines at which the relative paths of Quadlet files start
 */
export function withBaseBuilds(
  drafts: readonly Draft[],
  { tree, place, problems }: { readonly tree: SourceTree; readonly place: string; readonly problems: SourceProblem[] },
): readonly Draft[] {
  const builds = drafts.filter(({ path }) => path.endsWith('.build'))
  const basesOf = (build: Draft): readonly Draft[] => {
    const text = readContainerfile(tree, build, place)
    return builds.filter(
      (base) => base !== build && !isInstantiated(base.name) && isBuiltFrom(build.options, text, base.options),
    )
  }
  const bases = new Map(builds.map((build) => [build, basesOf(build)]))
  for (const [build, own] of bases) {
    const all = new Set(own)
    for (const each of all) for (const next of bases.get(each) ?? []) all.add(next)
    if (!all.has(build)) continue
    const message = `this build needs its own image, by way of ${own.map(({ path }) => path).join(', ')}`
    problems.push(errorAt({ path: build.path, line: 1 }, message, 'start one of the Containerfiles FROM another image'))
  }
  return drafts.map((draft) => {
    const names = (bases.get(draft) ?? []).map(({ name }) => name)
    // Only a `Requires=` with a single name makes a unit follow a build.
    const isRequired = (base: string) => draft.options.some(({ name, value }) => name === 'Requires' && value === base)
    const lines = names.flatMap((base) => [
      ...(isRequired(base) ? [] : [`Requires=${base}`]),
      ...(unitsNamedBy(draft, /^After$/).includes(base) ? [] : [`After=${base}`]),
    ])
    return withLines({ ...draft, needs: [...new Set([...draft.needs, ...names])] }, 'Unit', lines)
  })
}

/** Empty if the Containerfile is not among the submitted files. */
function readContainerfile(tree: SourceTree, { options }: Draft, place: string): string {
  const [entry] = [place, pendingFileSetDirectory]
    .flatMap((directory) => findBuildPaths(options, directory)?.containerfiles ?? [])
    .flatMap((path) => tree.get(path) ?? [])
  const content = entry && readContent(entry)
  return content?.ok ? decodeBytes(content.value) : ''
}

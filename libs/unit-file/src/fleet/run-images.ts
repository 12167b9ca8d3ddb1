/** Changes the name by which a unit builds or runs an image. */
import type { UnitOption } from '../syntax/unit-option.ts'
import { findContainerRunCommands } from '../values/container-run.ts'

type Options = readonly UnitOption[]

/** The first `ImageTag=` of a build, and a second name for the same image. */
export type BuildTags = { readonly shared: string; readonly own: string }

/**
 * Derives a build's own tag from a hash: `localhost/web:HASH`, or `localhost/web:1-HASH`. Undefined if the unit is not a
 * build, or its `ImageTag=` has a specifier or a variable.
 */
export function buildTagsOf(options: Options, hash: string): BuildTags | undefined {
  const written = options.find(({ section, name }) => section === 'X-Build' && name === 'ImageTag')?.value ?? ''
  const shared = written.replace(/^"(.*)"$/, '$1')
  if (!/^[\w.:/-]+$/.test(shared)) return undefined
  return { shared, own: `${shared}${/:[^/]*$/.test(shared) ? '-' : ':'}${hash.slice(0, 12)}` }
}

/** podman puts a built image with a short name under `localhost/`, and finds it there. */
const normalizeTag = (image: string): string => image.replace(/^"(.*)"$/, '$1').replace(/^localhost\/|:latest$/g, '')

/** Whether an `ImageTag=` of `build` names this image. */
export const isTagOf = (build: Options, image: string): boolean =>
  build.some(
    ({ section, name, value }) =>
      section === 'X-Build' && name === 'ImageTag' && normalizeTag(value) === normalizeTag(image),
  )

/** The names, as written, by which a unit runs an image that an `ImageTag=` of `build` names. */
export function findRunsOfBuild(options: Options, build: Options): readonly string[] {
  const service = options.filter(({ section }) => section === 'Service')
  // Another user has images of its own, as docker has.
  if (service.some(({ name }) => /^(?:Dynamic)?User$/.test(name))) return []
  const lines = service.flatMap(({ name, value }) =>
    name.startsWith('ExecStart') ? value.replaceAll('\\\n', ' ') : [],
  )
  return lines.flatMap((line) => {
    const prefersRegistry = /\s--pull[= ](?:always|newer)\b|\bio\.containers\.autoupdate=registry\b/.test(line)
    return findContainerRunCommands(line)
      .filter(({ client, image }) => client.endsWith('podman') && isTagOf(build, image))
      .flatMap(({ image }) => (prefersRegistry && !image.startsWith('localhost/') ? [] : image))
  })
}

/** The options of a build that also gives its image the name `own`. */
export const withBuildTag = (options: Options, { shared, own }: BuildTags): Options =>
  mapStartCommands(options, (line) =>
    line.replace(new RegExp(` --tag ${RegExp.escape(shared)}(?= |$)`), `$& --tag ${own}`),
  )

/** The options of a unit that runs the image `own` in place of `shared`. */
export const withRunTag = (options: Options, { shared, own }: BuildTags): Options =>
  mapStartCommands(options, (line) => replaceRunImage(line, shared, own))

const mapStartCommands = (options: Options, change: (line: string) => string): Options =>
  options.map((option) =>
    option.section === 'Service' && option.name.startsWith('ExecStart')
      ? { ...option, value: change(option.value) }
      : option,
  )

/** Each occurrence costs a parse of its line. */
const occurrencesMax = 32

/**
 * Replaces the image of a line's `run` commands. The word may also be a container's name or an argument, as in
 * `run --name redis redis redis`. The parser decides.
 */
export function replaceRunImage(line: string, image: string, replacement: string): string {
  const countIn = (text: string): number =>
    findContainerRunCommands(text.replaceAll('\\\n', ' ')).filter((run) => run.image === replacement).length
  let [done = '', ...parts] = line.split(image)
  for (const [at, part] of parts.entries()) {
    const rest = parts.slice(at).join(image)
    const isImage = at < occurrencesMax && countIn(done + replacement + rest) > countIn(done + image + rest)
    done += (isImage ? replacement : image) + part
    if (at === occurrencesMax) return done + rest.slice(part.length)
  }
  return done
}

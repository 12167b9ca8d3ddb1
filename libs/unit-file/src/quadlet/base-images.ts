/** Finds the images that a Containerfile reads. See Containerfile(5). */
import { serviceValues } from '../fleet/read-options.ts'
import { isTagOf } from '../fleet/run-images.ts'
import type { UnitOption } from '../syntax/unit-option.ts'
import { relaxedEscapeWordSyntax, wordsUntilError } from '../syntax/words.ts'

type Lookup = (name: string) => string | undefined

/** Replaces `$A`, `${A}` and `${A:-default}`. */
const expandArguments = (text: string, lookup: Lookup): string =>
  text.replace(
    /\$(?:(\w+)|\{(\w+)(?::?-([^}]*))?\})/g,
    (_, bare?: string, braced?: string, fallback = '') => lookup(bare ?? braced ?? '') || fallback,
  )

/**
 * The names after `FROM`, `COPY --from` and `RUN --mount=from`, without those of the file's own stages.
 *
 * @param argumentOf gives the value of a build argument
 */
export function findBaseImages(
  containerfile: string,
  argumentOf: Lookup,
  interpolate: (text: string, lookup: Lookup) => string = expandArguments,
): readonly string[] {
  const values = new Map<string, string>()
  const stages = new Set(['scratch'])
  const expand = (text: string): string => interpolate(text.replace(/["']/g, ''), (name) => values.get(name))
  const lines = containerfile
    .replace(/^[ \t]*#.*\n/gm, '')
    .replace(/\\[ \t\r]*\n/g, '')
    .split('\n')
    .map((line) => line.trim())
  return lines.flatMap((line) => {
    const [, name, fallback = ''] = /^ARG\s+(\w+)(?:=(\S*))?/i.exec(line) ?? []
    if (name !== undefined && !values.has(name)) values.set(name, argumentOf(name) ?? expand(fallback))
    const [, written = '', stage] =
      /^(?:FROM\s+(?:--\S+\s+)*|COPY\s+(?:--\S+\s+)*?--from=)(\S+)(?:\s+AS\s+(\S+))?/i.exec(line) ?? []
    const mounted = /^RUN(?:\s+--\S+)+/i.exec(line)?.[0].match(/(?<=[=,]from=)[^\s,]+/g) ?? []
    const images = [written, ...mounted]
      .map(expand)
      .filter((image) => !/^\d*$/.test(image) && !stages.has(image.toLowerCase()) && image !== stage)
    if (stage !== undefined) stages.add(stage.toLowerCase())
    return images
  })
}

/** Whether the translated `.build` file `options`, with this Containerfile, reads the image of the build `base`. */
export function isBuiltFrom(
  options: readonly UnitOption[],
  containerfile: string,
  base: readonly UnitOption[],
): boolean {
  const command = serviceValues(options, 'ExecStart').at(-1)?.value ?? ''
  const { words } = wordsUntilError(command, relaxedEscapeWordSyntax)
  const lookupIn =
    (flag: string): Lookup =>
    (name) =>
      words
        .flatMap((word, at) =>
          words[at - 1] === flag ? word : word.startsWith(`${flag}=`) ? word.slice(flag.length + 1) : [],
        )
        .findLast((pair) => pair.startsWith(`${name}=`))
        ?.slice(name.length + 1)
  const prefersRegistry = words.some((word) => /^--pull(?:[=-]always|=newer)$/.test(word))
  const images = findBaseImages(containerfile, lookupIn('--build-arg'))
    .map((image) => lookupIn('--build-context')(image)?.replace(/^(?:docker|container)(?:-image)?:\/\//, '') ?? image)
    .filter((image) => !prefersRegistry || image.startsWith('localhost/'))
  return images.some((image) => isTagOf(base, image))
}

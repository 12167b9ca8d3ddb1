/** Shrinks a failing script by delta debugging: first its lines, then the optional words of each line. */

/** Gives the index of the line at which the failure occurs, or `undefined` if it does not. */
export type FindFailure = (lines: readonly string[]) => Promise<number | undefined>

/** Settings, flags, `timeout N`, `&`, and the files of `start`. */
const optionalPart =
  /(?<=^(?:write|edit|cluster)\b.*) \w+=\S*| --(?!yes)[a-z-]+(?= |$)(?! \d)|\btimeout \S+ | &$|(?<=fleetctl start.*) \S+\/\S+/g

/** A script with the same failure, from which no single line can be removed. */
export async function shrinkScript(script: readonly string[], findFailure: FindFailure): Promise<readonly string[]> {
  let lines = script
  const tried = new Set<string>()
  const adopt = async (candidate: readonly string[]): Promise<boolean> => {
    if (tried.has(candidate.join('\n'))) return false
    tried.add(candidate.join('\n'))
    const last = await findFailure(candidate)
    if (last !== undefined) lines = candidate.slice(0, last + 1)
    return last !== undefined
  }
  const removeChunks = async (size: number): Promise<void> => {
    for (let end = lines.length - 1; end > 0; end = Math.min(end - size, lines.length - 1))
      await adopt([...lines.slice(0, Math.max(0, end - size)), ...lines.slice(end)])
  }
  const removeWords = async (at: number, parts: readonly string[]): Promise<void> => {
    const shorten = (line: string): string => parts.reduce((rest, part) => rest.replace(part, ''), line)
    if ((await adopt(lines.map((line, index) => (index === at ? shorten(line) : line)))) || parts.length < 2) return
    await removeWords(at, parts.slice(0, parts.length >> 1))
    await removeWords(at, parts.slice(parts.length >> 1))
  }

  await adopt(lines)
  for (let size = lines.length >> 2; size > 1; size >>= 1) await removeChunks(size)
  await removeChunks(1)
  for (let at = 0; at < lines.length; at++) await removeWords(at, lines[at]?.match(optionalPart) ?? [])
  for (let before = Infinity; lines.length < before; await removeChunks(1)) before = lines.length
  return lines
}

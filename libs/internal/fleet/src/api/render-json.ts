/** Renders a reply in pieces, so that a long list does not delay heartbeats. */
import { isJsonObject, renderGoJson } from '@cluster/go-text'
import type { JsonValue } from '@cluster/prelude'
import type { YieldingComputation } from '../yielding.ts'

/** About this many characters are rendered between two yields. */
const pieceLength = 64 * 1024

/** Gives the text of `renderGoJson`. */
export function* renderGoJsonYielding(whole: JsonValue): YieldingComputation<string> {
  const pieces: string[] = []
  const parts: string[] = []
  let length = 0
  function* append(value: JsonValue): YieldingComputation<void> {
    if (typeof value !== 'object' || value === null || roomAfter(value, pieceLength) > 0) {
      const text = renderGoJson(value)
      parts.push(text)
      length += text.length
      if (length < pieceLength) return
      pieces.push(parts.splice(0).join(''))
      length = 0
      return yield
    }
    const isObject = isJsonObject(value)
    let separator = ''
    parts.push(isObject ? '{' : '[')
    for (const [key, member] of isObject ? Object.entries(value) : value.entries()) {
      if (isObject && member === undefined) continue
      parts.push(isObject ? `${separator}${renderGoJson(key)}:` : separator)
      separator = ','
      yield* append(member ?? null)
    }
    parts.push(isObject ? '}' : ']')
  }
  yield* append(whole)
  return [...pieces, ...parts].join('')
}

/** Subtracts the estimated length of a value from `room`, and stops when none is left. */
function roomAfter(value: unknown, room: number): number {
  let left = room - 16 - (typeof value === 'string' ? value.length : 0)
  if (typeof value !== 'object' || value === null) return left
  for (const member of Array.isArray(value) ? value : Object.values(value)) {
    if (left <= 0) break
    left = roomAfter(member, left)
  }
  return left
}

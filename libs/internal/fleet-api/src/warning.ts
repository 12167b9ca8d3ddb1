/**
 * `Warning` headers with code 299. fleetd uses them for warnings and failure reasons, so that response bodies stay as
 * original clients expect them.
 */

/** The header with the code of the error behind an HTTP 500 or 503, such as `kv/timeout`. */
export const errorCodeHeader = 'Fleet-Error-Code'

/** fleetd sends this header beside `Server`. The fleetd of CoreOS sends the same `Server`, and lacks this one. */
export const extensionsHeader = 'Fleet-Extensions'

/** The header's value: `299 fleetd "TEXT"`, ASCII only. */
export function encodeWarningHeader(text: string): string {
  const ascii = JSON.stringify(text.slice(0, 1000)).replace(
    /[^\x20-\x7e]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return `299 fleetd ${ascii}`
}

/** The JSON string in a warning. The pattern admits only what `JSON.parse` accepts. */
const warningText = /(?:^|, )299 \S+ ("(?:[^"\\\0-\x1f]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*")/g

/** Extracts the texts from a header value, which may hold several warnings. Other codes and malformed ones are skipped. */
export const decodeWarningHeader = (value: string): readonly string[] =>
  Array.from(value.matchAll(warningText), ([, quoted = '']) => String(JSON.parse(quoted)))

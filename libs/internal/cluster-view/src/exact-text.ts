/** The session escapes control characters in view values. A text that is edited and saved has to arrive unchanged. */

/** A text as a JSON string of printable ASCII. Decode it only into an editor or a file, never into the page. */
export type ExactText = { readonly json: string }

export const encodeExactText = (text: string): ExactText => ({
  json: JSON.stringify(text).replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
})

/** The original text, with its control characters. */
export const decodeExactText = ({ json }: ExactText): string => JSON.parse(json)

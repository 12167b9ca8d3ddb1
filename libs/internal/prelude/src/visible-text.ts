/** Characters that control a terminal, break a line or change the text direction. Tabs are harmless. */
const controls = /(?!\t)[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu

/**
 * Replaces control characters with their code points: `a<U+001B>[2J`. Use it before printing untrusted text, to prevent
 * terminal escapes and forged log lines.
 */
export const escapeControlCharacters = (text: string): string => text.replace(controls, shownAsNumber)

/** Replaces all invisible characters except the space with their code points: `10.5.0.0/16<U+00A0>`. */
export const escapeInvisibleChars = (text: string): string => text.replace(/(?! )[\p{Z}\p{C}]/gu, shownAsNumber)

/** The maximum length of an excerpt. */
const excerptLengthMax = 100

/** Truncates untrusted text for a message, and escapes it with {@link escapeInvisibleChars}. */
export const excerpt = (text: string): string =>
  text.length <= excerptLengthMax
    ? escapeInvisibleChars(text)
    : `${escapeInvisibleChars(text.slice(0, excerptLengthMax))}… (${text.length} characters)`

/** Formats the code point of a character: `U+00A0`. */
export const formatCodePoint = (character: string): string =>
  `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`

const shownAsNumber = (character: string): string => `<${formatCodePoint(character)}>`

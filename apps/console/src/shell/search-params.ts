/** A search parameter as a text. The router parses `?q=5` as a number. */
export const textParam = (value: unknown): string | undefined =>
  typeof value === 'string' || typeof value === 'number' ? String(value) || undefined : undefined

/** A search parameter as a whole number that is not negative. */
export const numberParam = (value: unknown): number | undefined =>
  typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 ? value : undefined

/** A search parameter that is either `true` or absent. */
export const flagParam = (value: unknown): true | undefined => value === true || undefined

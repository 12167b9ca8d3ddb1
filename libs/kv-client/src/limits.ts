/** The maximum size of a response: enough to list a million small keys. */
export const responseSizeBytesMax = 256 * 1024 * 1024

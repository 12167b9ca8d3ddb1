/** The maximum size of a response: enough to list a million small keys. */
export const answerSizeBytesMax = 256 * 1024 * 1024

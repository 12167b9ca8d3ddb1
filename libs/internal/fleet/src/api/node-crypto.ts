/**
 * `node:crypto`, looked up when it is used instead of imported, so that this library also loads in a browser. Only
 * passwords and tokens need it; they are not available there.
 */
export const nodeCrypto = (): typeof import('node:crypto') => process.getBuiltinModule('node:crypto')

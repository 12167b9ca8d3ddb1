/**
 * tsup's command line, without TypeScript's compiler. tsup loads that at every start, which is a third of a library's
 * build, but uses it only for `experimentalDts`.
 */
require.cache[require.resolve('typescript')] = { exports: {}, loaded: true }
require('tsup/dist/cli-default.js')

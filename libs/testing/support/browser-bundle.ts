/** The libraries that promise to run in a browser, bundled for one. */

import { build, type Plugin } from 'esbuild'
import { projectRoot } from './workspace-copy.ts'

/** Their entry points. */
export const browserLibraries = ['unit-file', 'scheduler', 'fleet-ops/browser', 'kv', 'auth', 'raft'].map(
  (name) => `@cluster/${name}`,
)

/** The entry of a private package also exports code for Node. The build of a library drops it in the same way. */
const dropUnusedNodeModules: Plugin = {
  name: 'drop-unused-node-modules',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^(node:|ws$)/ }, ({ path, importer }) => ({
      path,
      external: true,
      sideEffects: !importer.includes('/libs/'),
    })),
}

/** One minified script of a module at the repository's root. An import of `node:` that remains in it is an error. */
export async function bundleForBrowser(contents: string): Promise<string> {
  const { outputFiles, metafile } = await build({
    stdin: { contents, loader: 'ts', resolveDir: projectRoot },
    bundle: true,
    write: false,
    platform: 'browser',
    format: 'iife',
    globalName: 'bundled',
    target: 'es2022',
    minify: true,
    legalComments: 'none',
    conditions: ['@cluster/source'],
    logLevel: 'silent',
    metafile: true,
    plugins: [dropUnusedNodeModules],
  })
  const [remaining] = Object.values(metafile.outputs).flatMap(({ imports }) => imports)
  if (remaining !== undefined) throw new Error(`a browser has no ${remaining.path}`)
  return outputFiles[0]?.text ?? ''
}

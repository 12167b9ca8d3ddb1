/** The libraries that promise to run in a browser, bundled for one. */

import { build } from 'esbuild'
import { projectRoot } from './workspace-copy.ts'

/** Their entry points. */
export const browserLibraries = [
  'unit-file',
  'scheduler',
  'rollout',
  'fleet-ops',
  'fleet-api/browser',
  'kv',
  'kv-store',
  'kv-store/v2',
  'auth',
  'raft',
].map((name) => `@cluster/${name}`)

/** One minified script of a module at the repository's root. An import of `node:` is an error. */
export async function bundleForBrowser(contents: string): Promise<string> {
  const { outputFiles } = await build({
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
  })
  return outputFiles[0]?.text ?? ''
}

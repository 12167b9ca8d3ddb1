/** Code that no program or example uses goes. A test is no user. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import glob from 'fast-glob'
import { expect, it } from 'vitest'
import { sourcesBySpecifier } from './libraries.ts'
import { findUnreachable } from './reachability.ts'

const find = (patterns: readonly string[], ignore: readonly string[] = []): readonly string[] =>
  glob.sync([...patterns], { cwd: projectRoot, ignore: ['**/node_modules/**', '**/dist/**', ...ignore] })

it('a program or an example reaches every function, class and constant of the libraries and apps', () => {
  const notSource = ['**/*.test.{ts,tsx}', '**/*.d.ts']
  const programs = [
    'apps/*/src/**/{main,*worker,supervisor,name-server,data}.{ts,tsx}',
    '{libs,libs/internal}/*/src/**/*{worker,program}.ts',
    // The recorded answers of the originals are a contract, also where they test a function by itself.
    'tools/*/src/**/*.ts',
  ]
  // For other people's problems. fleetd calls the variants that yield, and only tests need to check its plans.
  const standalone = ['libs/scheduler/src/{explain/what-if,rebalance/plan-rebalance,rules/check-plan}.ts']
  const roots = [
    ...find([...programs, ...standalone], notSource),
    ...find(['examples/**/*.{ts,mjs}', '{libs,libs/internal}/*/test/readme*-example.ts']),
  ]
  const sources = find(['{libs,libs/internal,apps}/*/src/**/*.{ts,tsx}'], notSource)
  const ours = new Set([...roots, ...sources, ...find(['libs/testing/support/*.ts'])])
  const read = (path: string) => (ours.has(path) ? readFileSync(join(projectRoot, path), 'utf8') : undefined)
  // Tests are the users of `@cluster/testing`, and knip checks those.
  const checked = sources.filter((file) => !file.startsWith('libs/testing/'))
  const unreachable = findUnreachable({ read, entries: sourcesBySpecifier }, roots, checked)
  expect(unreachable, 'delete it, or show it in an example').toEqual([])
}, 120_000)

it('follows re-exports and dynamic imports, and no use by code that is itself unreachable', () => {
  const texts: Readonly<Record<string, string>> = {
    'main.ts': "import { run as go } from 'lib'; go().dead; await import('./lazy.ts')",
    'lazy.ts': 'export const lazy = 1',
    'index.ts': "export { run, dead } from './lib.ts'",
    'lib.ts': 'const a = 1; const b = 2; export const run = () => a; export function dead() { return b }',
  }
  const sources = { read: (path: string) => texts[path], entries: new Map([['lib', 'index.ts']]) }
  expect(findUnreachable(sources, ['main.ts'], Object.keys(texts))).toEqual(['lib.ts b', 'lib.ts dead'])
})

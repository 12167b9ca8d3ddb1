/**
 * The nx plugin that gives every package its `build`, `typecheck`, `test` and `long` targets. They are commands, not npm
 * scripts, because nx starts two more Node processes for each script: a tenth of the time of `npm test`.
 */
import { existsSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'

export const createNodesV2 = [
  '{libs,apps,tools}/*/package.json',
  (manifests, _options, { workspaceRoot }) =>
    manifests.map((manifest) => {
      const root = dirname(manifest)
      return [manifest, { projects: { [root]: { targets: targetsOf(root, join(workspaceRoot, root)) } } }]
    }),
]

function targetsOf(root, folder) {
  const has = (name) => existsSync(join(folder, name))
  const vitest = 'vitest run --config ../../tools/config/vitest.config.ts'
  const libraryBuild = root.startsWith('libs/') && 'tsup --config ../../tools/config/tsup.config.ts'
  const hasLongTests = has('test') && readdirSync(join(folder, 'test')).some((name) => name.endsWith('.long.test.ts'))
  const commands = {
    build: has('tsup.config.ts') ? 'tsup' : libraryBuild,
    typecheck: 'tsc -p .',
    test: vitest,
    long: hasLongTests && `${vitest} --mode long`,
  }
  return Object.fromEntries(
    Object.entries(commands).flatMap(([name, command]) =>
      command ? [[name, { command, options: { cwd: root } }]] : [],
    ),
  )
}

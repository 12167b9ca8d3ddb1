/** `npm run api`: builds the libraries, and rewrites the API report of each published one. */
import { build, ensurePackages, packages, runMain, step } from './prepare.mjs'

await runMain(async () => {
  await ensurePackages()
  await build(packages.filter((folder) => /^libs\/[^/]+$/.test(folder)).map((folder) => `@cluster/${folder.slice(5)}`))
  const vitest = ['vitest', 'run', '--config', '../config/vitest.config.ts', 'api-report']
  await step('Writing the API reports', 'npm', ['exec', '--workspace', 'tools/gates', '--', ...vitest], {
    env: { ...process.env, CLUSTER_WRITE_API: '1' },
  })
})

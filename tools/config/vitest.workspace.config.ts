/** The tests of all packages in one vitest run, for `npm run fuzz` and `npm test -- bundled`. */
import { defineConfig } from 'vitest/config'
import { packages, repository } from '../bootstrap/prepare.mjs'
import { reporters } from './suite-reporter.ts'
import { projectsOf } from './vitest.config.ts'

export default defineConfig({
  root: repository,
  test: { reporters, projects: packages.flatMap((folder) => projectsOf(`${repository}/${folder}`)) },
})

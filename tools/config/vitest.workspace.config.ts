/** The tests of all packages in one vitest run, for the system suites, the soak and `npm run fuzz`. */
import { defineConfig } from 'vitest/config'
import { packages, repository } from '../bootstrap/prepare.mjs'
import { reporters } from './suite-reporter.ts'
import { projectsOf } from './vitest.config.ts'

export default defineConfig(({ mode }) => ({
  root: repository,
  test: { reporters, projects: packages.flatMap((folder) => projectsOf(`${repository}/${folder}`, mode)) },
}))

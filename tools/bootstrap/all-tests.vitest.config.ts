import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { packages, repository } from './prepare.mjs'

/** Tools first, which vitest would take last: their tests are the longest, and nothing should be waited for alone at the end. */
class ToolsFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).toReversed()
  }
}

/** Pure code leaves nothing behind in a worker: the next file may have it, with all that it has loaded. */
const isPure = (folder: string): boolean =>
  /"layer:(pure|prelude)"/.test(readFileSync(`${repository}/${folder}/package.json`, 'utf8'))

/** With extra authorities, each start of Node takes three times as long. Only the gates download something. */
const offline = { NODE_EXTRA_CA_CERTS: '' }

/** The tests of all packages in one run, so that they share its start and its worker processes. */
export default defineConfig({
  root: repository,
  test: {
    // One more than there are processors: many files mostly wait for programs that they have started.
    maxWorkers: availableParallelism() + 1,
    sequence: { sequencer: ToolsFirst },
    projects: packages.map((folder) => ({
      extends: `${repository}/vitest.config.ts`,
      root: `${repository}/${folder}`,
      test: { name: folder, isolate: !isPure(folder), env: folder === 'tools/gates' ? {} : offline },
    })),
  },
})

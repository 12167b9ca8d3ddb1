/** How the tests of one package run. `--mode system` adds its `*.system.test.ts` files. */
import { readFileSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import glob from 'fast-glob'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { reporters } from './suite-reporter.ts'

/** Tests run from source: the condition `@cluster/source` resolves every workspace package to its `src/`. */
const conditions = ['@cluster/source']
export const fromSource = {
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  // vitest loads `globalSetup` files in an environment of its own.
  environments: { __vitest__: { resolve: { conditions } } },
}

const repository = resolve(import.meta.dirname, '../..')

/**
 * `npm test` starts vitest for each suite, so it names a directory for compiled modules.
 * The cache does not notice a changed `exports` map, and is not kept between runs.
 */
const moduleCache = process.env['CLUSTER_TEST_MODULE_CACHE']
export const experimental = moduleCache ? { fsModuleCache: true, fsModuleCachePath: moduleCache } : {}

/** The settings that all suites share. The timeouts only catch hangs: no test asserts how long it takes. */
export const testDefaults = {
  testTimeout: 300_000,
  hookTimeout: 300_000,
  chaiConfig: { truncateThreshold: 2000 },
}

/** Loading extra CA certificates triples Node's start time. Only suites that download something need them. */
export const offline = { NODE_EXTRA_CA_CERTS: '' }

/** Calls that change a worker's modules or globals for the files that run after them. */
const changesWorker = /\bvi\.(mock|doMock|useFakeTimers|stub\w+)\(|process\.(chdir|umask)\(|process\.env\[.*\] =/

/**
 * The vitest projects for the packages in these folders, from the repository's root. Test files share their workers,
 * because importing the sources again for each file costs more than most tests do. Files that mock modules or change
 * globals get a worker each.
 */
export function projectsOf(folders: readonly string[], mode = 'test'): TestProjectInlineConfiguration[] {
  const patterns = folders.map((folder) => `${folder}/{src,test}/**/*.test.ts`)
  const files = glob.sync(patterns, { cwd: repository, ignore: mode === 'system' ? [] : ['**/*.system.test.ts'] })
  return [false, true].map((isolate) => {
    const test = {
      ...testDefaults,
      name: isolate ? 'isolated' : 'shared',
      include: files.filter((file) => changesWorker.test(readFileSync(`${repository}/${file}`, 'utf8')) === isolate),
      isolate,
      experimental,
      env: process.env['CLUSTER_TEST_DOWNLOADS'] ? {} : offline,
      setupFiles: [`${repository}/libs/testing/support/property-seed.ts`],
      expect: { poll: { timeout: 120_000 } },
    }
    // The root is part of the module cache's key, so all packages have the same.
    return { ...fromSource, root: repository, test }
  })
}

export default defineConfig(({ mode }) => {
  const projects = projectsOf([relative(repository, process.cwd())], mode)
  // nx runs several packages at once, also one that has only system tests.
  const underNx = { maxWorkers: 1, passWithNoTests: true }
  return { test: { ...(process.env['NX_TASK_HASH'] && underNx), reporters, experimental, projects } }
})

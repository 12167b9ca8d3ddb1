/** How the tests of one package run. `--mode system` adds its `*.system.test.ts` files. */
import { readdirSync, readFileSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { reporters } from './suite-reporter.ts'

/** Tests run from source: the condition `@cluster/source` resolves every workspace package to its `src/`. */
const conditions = ['@cluster/source']
export const fromSource = { resolve: { conditions }, ssr: { resolve: { conditions } } }

const repository = resolve(import.meta.dirname, '../..')

/**
 * Compiling the imported libraries again for each package is a tenth of the work of `npm test`, so that run names a
 * directory for compiled modules. The cache does not notice a changed `exports` map, and is not kept between runs.
 */
const moduleCache = process.env['CLUSTER_TEST_MODULE_CACHE']
const experimental = moduleCache ? { fsModuleCache: true, fsModuleCachePath: moduleCache } : {}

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
 * The vitest projects of the package at `root`. Its test files share a worker, because importing the sources again for
 * each file costs more than most tests do. Files that mock modules or change globals get a worker each.
 */
export function projectsOf(root: string, mode = 'test'): TestProjectInlineConfiguration[] {
  const name = relative(repository, root)
  const files = readdirSync(root)
    .filter((folder) => folder === 'src' || folder === 'test')
    .flatMap((folder) =>
      readdirSync(`${root}/${folder}`, { recursive: true, encoding: 'utf8' }).map((file) => `${folder}/${file}`),
    )
    .filter((file) => file.endsWith('.test.ts') && (mode === 'system' || !file.endsWith('.system.test.ts')))
  return [false, true].flatMap((isolate) => {
    const include = files.filter((file) => changesWorker.test(readFileSync(`${root}/${file}`, 'utf8')) === isolate)
    const test = {
      ...testDefaults,
      name: isolate ? `${name} isolated` : name,
      include: include.map((file) => `${name}/${file}`),
      isolate,
      experimental,
      env: mode === 'system' && /gates|release/.test(name) ? {} : offline,
      setupFiles: [`${repository}/libs/testing/support/property-seed.ts`],
      expect: { poll: { timeout: 120_000 } },
    }
    // The root is part of the module cache's key, so all packages have the same.
    return include.length === 0 ? [] : [{ ...fromSource, root: repository, test }]
  })
}

export default defineConfig(({ mode }) => {
  const root = process.cwd()
  // nx runs several packages at once. The tests of tools mostly wait for programs, so they get a second worker.
  const underNx = { maxWorkers: /\/tools\/[^/]+$/.test(root) ? 2 : 1 }
  const projects = projectsOf(root, mode)
  const files = projects.length > 0 ? { projects } : { include: [], passWithNoTests: true }
  return { test: { ...(process.env['NX_TASK_HASH'] && underNx), reporters, experimental, ...files } }
})

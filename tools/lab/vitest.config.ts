/**
 * The tests on the lab, with the programs as built in apps/. `--mode` names their folder;
 * tools/config/system-suites.mjs groups the files into suites.
 */
import { defineConfig, type TestUserConfig } from 'vitest/config'
import { reporters } from '../config/suite-reporter.ts'
import { fromSource, offline, testDefaults } from '../config/vitest.config.ts'

const folders: Readonly<Record<string, TestUserConfig>> = {
  e2e: { globalSetup: ['e2e/boot-cluster.ts'] },
  'e2e-overlay': { env: offline },
  'e2e-install': {},
  'e2e-cloud-config': {},
  'e2e-containers': { globalSetup: ['e2e-containers/boot-cluster.ts'] },
  'e2e-trust': {
    // Each step builds on the previous one.
    bail: 1,
    expect: { poll: { timeout: 120_000, interval: 250 } },
    testTimeout: 900_000,
  },
}

export default defineConfig(({ mode }) => {
  const settings = folders[mode]
  if (settings === undefined) throw new Error(`pass --mode with one of: ${Object.keys(folders).join(', ')}`)
  const timeouts = { testTimeout: 600_000, hookTimeout: 600_000 }
  const include = [`${mode}/*.e2e.test.ts`]
  return {
    ...fromSource,
    root: import.meta.dirname,
    test: { ...testDefaults, ...timeouts, include, maxWorkers: 1, reporters, ...settings },
  }
})

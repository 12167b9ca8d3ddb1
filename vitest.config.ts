import { defineConfig } from 'vitest/config'

const conditions = ['@cluster/source']

/** Tests run from source: `@cluster/source` resolves every workspace package to its `src/`. */
export default defineConfig({
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    include: ['src/**/*.test.ts', 'test/**/*.test.ts'],
    setupFiles: [`${import.meta.dirname}/libs/testing/support/property-seed.ts`],
    // Against hanging alone: on a busy machine a program may take a minute to start, and no test says how long it takes.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    // A message that says what was found is worth more than a short one.
    chaiConfig: { truncateThreshold: 2000 },
    expect: { poll: { timeout: 120_000 } },
  },
})

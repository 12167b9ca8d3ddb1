import { defineConfig } from 'vitest/config'

const conditions = ['@cluster/source']

/** Machines that join by a token, with certificates of half a minute: `npm test -- trust`. */
export default defineConfig({
  root: import.meta.dirname,
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    name: 'trust',
    include: ['e2e-trust/*.e2e.test.ts'],
    // Each step needs the one before.
    bail: 1,
    chaiConfig: { truncateThreshold: 2000 },
    expect: { poll: { timeout: 120_000, interval: 250 } },
    testTimeout: 900_000,
    hookTimeout: 600_000,
  },
})

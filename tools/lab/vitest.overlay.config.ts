import { defineConfig } from 'vitest/config'

const conditions = ['@cluster/source']
const store = process.env['CLUSTER_LAB_STORE'] || 'kvd'

/**
 * The overlay in network namespaces: four files at a time, since each mostly waits, and each makes networks of its own.
 * They take what is built in apps/; `npm test -- e2e` builds first.
 */
export default defineConfig({
  root: import.meta.dirname,
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    name: `overlay on ${store}`,
    include: ['e2e-overlay/**/*.e2e.test.ts'],
    // With extra authorities, each start of Node takes three times as long.
    env: { NODE_EXTRA_CA_CERTS: '' },
    maxWorkers: 4,
    chaiConfig: { truncateThreshold: 2000 },
    // Against hanging alone.
    testTimeout: 600_000,
    hookTimeout: 600_000,
  },
})

import { defineConfig } from 'vitest/config'

const conditions = ['@cluster/source']
const store = process.env['CLUSTER_LAB_STORE'] || 'kvd'

/** Promises that etcd does not make; and what is done to a store that is a process of its own, or to one that is not. */
const excluded = [
  ...(store.startsWith('etcd') ? ['e2e/own-store.e2e.test.ts'] : []),
  ...(store === 'machines'
    ? ['e2e/own-store.e2e.test.ts', 'e2e/control-plane.e2e.test.ts', 'e2e/moving-store.e2e.test.ts']
    : ['e2e/store-on-machines.e2e.test.ts']),
]

/**
 * Scenarios on real machines: one after the other, in one cluster that is booted once.
 * They take what is built in apps/; `npm test -- e2e` builds first.
 */
export default defineConfig({
  root: import.meta.dirname,
  resolve: { conditions },
  ssr: { resolve: { conditions } },
  test: {
    name: `e2e on ${store}`,
    include: ['e2e/**/*.e2e.test.ts'],
    exclude: excluded,
    globalSetup: ['e2e/boot-cluster.ts'],
    fileParallelism: false,
    maxWorkers: 1,
    chaiConfig: { truncateThreshold: 2000 },
    // Against hanging alone.
    testTimeout: 600_000,
    hookTimeout: 600_000,
  },
})

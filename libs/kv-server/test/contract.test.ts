import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { kvContract } from '@cluster/testing/contracts/kv'
import { type BuiltEntries, buildEntries } from '@cluster/testing/support/build-entries'
import { openStore } from '../src/open-store.ts'

for (const threads of ['workers', 'none'] as const) {
  kvContract({
    name: `openStore with threads: ${threads}`,
    open: async () => {
      const directory = await mkdtemp(join(tmpdir(), 'kv-server-contract-'))
      const built: BuiltEntries | undefined =
        threads === 'workers' ? await buildEntries(import.meta.url, { worker: '../src/worker.ts' }) : undefined
      const workerFile = built === undefined ? {} : { workerFile: built.file('worker') }
      const options = { dir: directory, threads, segmentSizeBytes: 4 * 1024 * 1024, ...workerFile }
      const store = await openStore(options)
      return {
        kv: store,
        // The store keeps a thousand events, whatever keys they are about.
        compact: async () => {
          await Promise.all(Array.from({ length: 1050 }, (_, count) => store.put(`/foreign/${count % 50}`, 'x')))
        },
        close: async () => {
          await store.close(1000)
          await built?.[Symbol.asyncDispose]()
          await rm(directory, { recursive: true, force: true })
        },
      }
    },
    supports: { found: true, directories: true, watchesFromNow: true },
  })
}

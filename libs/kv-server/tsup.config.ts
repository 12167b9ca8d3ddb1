import { defineConfig } from 'tsup'
import base from '../../tools/config/tsup.config.ts'

export default defineConfig({
  ...base,
  entry: ['src/index.ts', 'src/entry.ts', 'src/one-thread.ts', 'src/restore.ts', 'src/worker.ts'],
})

import { defineConfig } from 'tsup'
import base from '../../tools/config/tsup.config.ts'

export default defineConfig({
  ...base,
  entry: { index: 'src/index.ts', state: 'src/state/index.ts', 'udp-tunnel-worker': 'src/udp-tunnel/worker.ts' },
})

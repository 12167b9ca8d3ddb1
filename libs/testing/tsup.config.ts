import { defineConfig } from 'tsup'
import base from '../../tools/config/tsup.config.ts'

export default defineConfig({
  ...base,
  entry: [
    'src/index.ts',
    'src/sim.ts',
    'src/playground.ts',
    'src/fakes/memory-disk.ts',
    'src/fakes/model-kernel.ts',
    'src/contracts/kv.ts',
    'src/contracts/unit-manager.ts',
  ],
})

import { defineConfig } from 'tsup'
import { toolFiles } from '../../tools/config/tsup.program.config.ts'

// vitest starts its workers from its own files.
export default defineConfig({
  ...toolFiles({ plant: 'src/main.ts' }),
  noExternal: [/^@cluster\//],
  external: ['vitest'],
})

import { defineConfig } from 'tsup'
import { toolFiles } from '../../tools/config/tsup.program.config.ts'

// esbuild finds its own program by where it lies.
export default defineConfig({
  ...toolFiles({ simulate: 'src/main.ts' }),
  noExternal: [/^(?!esbuild$)/],
  external: ['esbuild'],
})

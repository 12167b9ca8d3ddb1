import { defineConfig } from 'tsup'
import { toolFiles } from '../../tools/config/tsup.program.config.ts'

export default defineConfig({
  ...toolFiles({
    bench: 'src/main.ts',
    'hostile-clients': 'src/hostile/clients.ts',
    'http2-floor': 'src/kv3/http2-floor.ts',
    'peers-client': 'src/peers/client-process.ts',
    'scale-group': 'src/scale/group-process.ts',
    'overlay-machine': 'src/overlay/machine.ts',
  }),
  // playwright-core and esbuild read their own files at run time.
  noExternal: [/^(?!(x11|usocket|playwright-core|esbuild)$)/],
  external: ['x11', 'usocket', 'playwright-core', 'esbuild'],
})

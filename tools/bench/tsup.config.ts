import { defineConfig } from 'tsup'
import { toolFiles } from '../../tools/config/tsup.program.config.ts'

export default defineConfig(
  toolFiles({
    bench: 'src/main.ts',
    'bare-http2': 'src/kv3/bare-http2.ts',
    'peers-client': 'src/peers/client-process.ts',
    'scale-group': 'src/scale/group-process.ts',
    'overlay-machine': 'src/overlay/machine.ts',
  }),
)

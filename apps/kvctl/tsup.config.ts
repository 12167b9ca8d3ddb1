import { defineConfig } from 'tsup'
import { appFiles } from '../../tools/config/tsup.program.config.ts'

/** `etcdctl` is the same program; the name selects its behaviour. */
export default defineConfig(appFiles({ kvctl: 'src/main.ts', etcdctl: 'src/main.ts' }))

import { defineConfig } from 'tsup'
import { appFiles } from '../../tools/config/tsup.program.config.ts'

/** By the second name it does the same, for boot units that know it. */
export default defineConfig(appFiles({ cloudinit: 'src/main.ts', 'coreos-cloudinit': 'src/main.ts' }))

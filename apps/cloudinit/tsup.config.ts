import { defineConfig } from 'tsup'
import { appFiles } from '../../tools/config/tsup.program.config.ts'

/** `coreos-cloudinit` is the same program under the name that existing boot units use. */
export default defineConfig(appFiles({ cloudinit: 'src/main.ts', 'coreos-cloudinit': 'src/main.ts' }))

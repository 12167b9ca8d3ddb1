import { defineConfig } from 'tsup'
import { commandFiles, lazyFiles } from '../../tools/config/tsup.program.config.ts'

/** `etcd-ca` is the same program under the name that existing scripts use. */
export default defineConfig(commandFiles({ cactl: 'src/main.ts', 'etcd-ca': 'src/main.ts' }, lazyFiles.pki))

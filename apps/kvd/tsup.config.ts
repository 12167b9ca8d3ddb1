import { defineConfig } from 'tsup'
import { appFiles, lazyFiles } from '../../tools/config/tsup.program.config.ts'

export default defineConfig(
  appFiles({ kvd: 'src/main.ts', 'kvd-worker': 'src/worker.ts' }, [
    ...lazyFiles.pki,
    lazyFiles.v3Api,
    'src/etcd-directory.ts',
    'src/jwt.ts',
  ]),
)

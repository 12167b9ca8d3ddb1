import { defineConfig } from 'tsup'
import { appFilesWithTunnel, lazyFiles } from '../../tools/config/tsup.program.config.ts'

export default defineConfig(
  appFilesWithTunnel({ flanneld: 'src/main.ts', 'flanneld-udp-worker': 'src/udp-worker.ts' }, [lazyFiles.etcd3]),
)

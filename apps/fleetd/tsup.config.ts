import { defineConfig } from 'tsup'
import { appFilesWithTunnel, lazyFiles } from '../../tools/config/tsup.program.config.ts'

/** The supervisor and the two workers are separate entries, because they run in their own process or thread. */
export default defineConfig(
  appFilesWithTunnel(
    {
      fleetd: 'src/main.ts',
      'fleetd-supervisor': 'src/supervisor.ts',
      'fleetd-store-worker': 'src/store-worker.ts',
      'fleetd-udp-worker': 'src/udp-worker.ts',
    },
    [...lazyFiles.pki, lazyFiles.etcd3, lazyFiles.age],
  ),
)

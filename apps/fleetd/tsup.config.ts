import { defineConfig } from 'tsup'
import { appFilesWithTunnel } from '../../tools/config/tsup.program.config.ts'

/**
 * `fleetd.cjs` is enough with systemd and an external store. The supervisor, the store's worker and the udp worker are
 * separate files, because they run in their own process or thread.
 */
export default defineConfig(
  appFilesWithTunnel({
    fleetd: 'src/main.ts',
    'fleetd-supervisor': 'src/supervisor.ts',
    'fleetd-store-worker': 'src/store-worker.ts',
    'fleetd-udp-worker': 'src/udp-worker.ts',
  }),
)

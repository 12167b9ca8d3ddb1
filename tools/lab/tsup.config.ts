import { defineConfig } from 'tsup'
import { toolFiles } from '../../tools/config/tsup.program.config.ts'

export default defineConfig(
  toolFiles({
    lab: 'src/main.ts',
    prepare: 'src/prepare-main.ts',
    demo: 'src/demo-main.ts',
    'local-demo': 'src/local-demo-main.ts',
    'start-fleetd': 'src/start-fleetd-main.ts',
    'start-flanneld': 'src/start-flanneld-main.ts',
    week: 'src/week/main.ts',
    registry: 'src/containers/registry-main.ts',
  }),
)

import { defineConfig } from 'tsup'
import { toolFiles } from '../../tools/config/tsup.program.config.ts'

export default defineConfig(toolFiles({ plant: 'src/main.ts' }))

import { defineConfig } from 'tsup'
import { toolFiles } from '../../tools/config/tsup.program.config.ts'

export default defineConfig(toolFiles({ vectors: 'src/main.ts' }))

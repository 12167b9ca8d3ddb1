import { defineConfig } from 'tsup'
import library from '../../tools/config/tsup.config.ts'

export default defineConfig({ ...library, entry: ['src/index.ts', 'src/zone.ts', 'src/host.ts'] })

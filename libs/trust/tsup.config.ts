import { defineConfig } from 'tsup'
import base from '../../tools/config/tsup.config.ts'

export default defineConfig({ ...base, entry: ['src/index.ts', 'src/age-cipher.ts', 'src/files.ts'] })

import { defineConfig } from 'tsup'
import base from '../../tools/config/tsup.config.ts'

export default defineConfig({
  ...base,
  entry: ['src/index.ts', 'src/browser.ts', 'src/console.ts', 'src/internal.ts', 'src/remote.ts'],
})

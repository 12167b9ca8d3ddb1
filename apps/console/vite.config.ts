import react from '@vitejs/plugin-react'
import { defaultClientConditions, defineConfig } from 'vite'

/** `vite build` makes the files that fleetd serves; `vite build --mode playground` makes a folder for any web host. */
export default defineConfig(({ mode }) => ({
  base: './',
  plugins: [react()],
  resolve: { conditions: ['@cluster/source', ...defaultClientConditions] },
  worker: { format: 'es' },
  logLevel: 'warn',
  build: {
    outDir: mode === 'playground' ? 'dist/playground' : 'dist/console',
    target: 'es2023',
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
  },
}))

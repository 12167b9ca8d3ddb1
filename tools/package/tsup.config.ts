import { defineConfig } from 'tsup'
import { toolFiles } from '../../tools/config/tsup.program.config.ts'

const base = toolFiles({ package: 'src/main.ts' })

/** Command lines are read here, never run: what their commands would load stays outside. */
export default defineConfig({
  ...base,
  esbuildPlugins: [
    {
      name: 'commands-stay-outside',
      setup: ({ onResolve }) =>
        onResolve({ filter: /^\./ }, ({ kind, path }) =>
          kind === 'dynamic-import' ? { path, external: true } : undefined,
        ),
    },
  ],
})

import { join } from 'node:path'
import { defineConfig } from 'tsup'
import { toolFiles } from '../../tools/config/tsup.program.config.ts'

const base = toolFiles({ package: 'src/main.ts' })

/** Commands are bundled for their flags and help, but never run: what they load on demand stays outside. */
export default defineConfig({
  ...base,
  esbuildPlugins: [
    {
      name: 'commands-stay-outside',
      setup: ({ onResolve }) =>
        onResolve({ filter: /^\./ }, ({ kind, path, resolveDir }) =>
          kind === 'dynamic-import' && !join(resolveDir, path).includes('/commands/')
            ? { path, external: true }
            : undefined,
        ),
    },
  ],
})

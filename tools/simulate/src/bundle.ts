/** The simulation as one file for a worker, with a bug in it if one is to be planted. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import type { PlantedBug } from './planted-bugs.ts'

export function plant(source: string, { name, file, find, replace }: PlantedBug): string {
  const [before, after, ...more] = source.split(find)
  if (before === undefined || after === undefined || more.length > 0) {
    throw new Error(`${name} does not fit ${file} any more: it replaces a text that is there once`)
  }
  return `${before}${replace}${after}`
}

/** @param root of the repository: the sources are built as they are now */
export async function bundleSimulation(root: string, bug: PlantedBug | undefined): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [join(root, 'tools/simulate/src/seed-worker.ts')],
    bundle: true,
    write: false,
    platform: 'node',
    format: 'cjs',
    target: 'node20',
    conditions: ['@cluster/source'],
    logLevel: 'warning',
    plugins: [
      {
        name: 'plant',
        setup: ({ onLoad }) => {
          if (bug === undefined) return
          const file = join(root, bug.file)
          onLoad({ filter: /\.ts$/ }, ({ path }) =>
            path === file ? { contents: plant(readFileSync(path, 'utf8'), bug), loader: 'ts' } : undefined,
          )
        },
      },
    ],
  })
  return outputFiles[0]?.text ?? ''
}

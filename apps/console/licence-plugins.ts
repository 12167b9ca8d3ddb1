/** Writes `LICENSES.txt`. Vite's `build.license` leaves out fonts, and what only a worker imports. */
import { resolve } from 'node:path'
import type { Plugin, Rolldown } from 'vite'
import { renderLicences } from '../../tools/config/tsup.program.config.ts'

/** Workers are bundled before the page, whose plugin writes the file. */
export function createLicencePlugins(): { readonly page: Plugin; readonly worker: Plugin } {
  const files: string[] = []
  const collect = (bundle: Rolldown.OutputBundle): void => {
    const sources = Object.values(bundle).flatMap((one) =>
      one.type === 'chunk' ? one.moduleIds : one.originalFileNames,
    )
    // A virtual module begins with NUL.
    files.push(...sources.filter((file) => !file.startsWith('\0')).map((file) => resolve(import.meta.dirname, file)))
  }
  return {
    worker: { name: 'licences', generateBundle: (_options, bundle) => collect(bundle) },
    page: {
      name: 'licences',
      generateBundle(_options, bundle) {
        collect(bundle)
        this.emitFile({ type: 'asset', fileName: 'LICENSES.txt', source: renderLicences(files) })
      },
    },
  }
}

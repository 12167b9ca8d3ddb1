import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join, relative } from 'node:path'
import type { Options } from 'tsup'

const program = {
  target: 'node20',
  platform: 'node',
  clean: true,
  esbuildOptions(options) {
    options.conditions = ['@cluster/source']
  },
} satisfies Options

/**
 * How every app is built: CommonJS files, which start a few milliseconds faster, with all that they need inside.
 * x11 and usocket are optional parts of dbus-next that nothing here reaches.
 */
export const appFiles = (entry: Readonly<Record<string, string>>): Options => ({
  ...program,
  entry: { ...entry },
  format: 'cjs',
  noExternal: [/^(?!(x11|usocket)$)/],
  external: ['x11', 'usocket'],
  banner: { js: '#!/usr/bin/env node' },
  esbuildPlugins: [licences],
})

type Plugin = NonNullable<Options['esbuildPlugins']>[number]

/** Writes the licences of the packages inside a program beside it, as nearly all of them ask. */
const licences: Plugin = {
  name: 'licences',
  setup: ({ onEnd }) =>
    onEnd(({ metafile }) => {
      const files = Object.values(metafile?.outputs ?? {}).flatMap(({ inputs }) => Object.keys(inputs))
      const folders = new Set(files.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? []))
      if (folders.size === 0) return
      mkdirSync('dist', { recursive: true })
      writeFileSync('dist/LICENSES.txt', [...folders].map(licenceOf).sort().join('\n'))
    }),
}

function licenceOf(folder: string): string {
  const { name, version, license, author } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const texts = readdirSync(folder)
    .filter((file) => /^(licen[cs]e|copying|notice)/i.test(file))
    .map((file) => readFileSync(join(folder, file), 'utf8').trim())
  // A few packages name their licence only.
  if (texts.length === 0) texts.push(`Copyright ${author?.name ?? author ?? `the authors of ${name}`}`)
  return `${name} ${version}${typeof license === 'string' ? ` (${license})` : ''}\n\n${texts.join('\n\n')}\n`
}

/**
 * As `appFiles`, for a program that is to answer at once: `apart` are files that it imports when it needs them, each built
 * by itself with all that it needs and nothing else. One file for all would be read as a whole at every start.
 */
export function appFilesApart(entry: Readonly<Record<string, string>>, apart: readonly string[]): Options {
  const base = appFiles({ ...entry, ...Object.fromEntries(apart.map((file) => [outputOf(file), file])) })
  return {
    ...base,
    esbuildOptions(options, context) {
      base.esbuildOptions?.(options, context)
      // As `require`: an import of the usual kind would start Node's loader of modules for it.
      options.supported = { ...options.supported, 'dynamic-import': false }
      // Less to read at each start; names stay, and short lines, for those who look into an error.
      options.minifySyntax = true
      options.minifyWhitespace = true
      options.lineLimit = 120
    },
    esbuildPlugins: [
      licences,
      {
        name: 'files-apart',
        setup: ({ onResolve }) =>
          onResolve({ filter: /^\./ }, ({ kind, path, resolveDir }) => {
            const file = relative('', join(resolveDir, path))
            const isApart = kind === 'dynamic-import' && apart.includes(file)
            return isApart ? { path: `./${outputOf(file)}.cjs`, external: true } : undefined
          }),
      },
    ],
  }
}

/** All lie beside each other: `./NAME.cjs` is right in whichever of them the import ends up. */
const outputOf = (file: string): string => basename(file, '.ts')

/**
 * As `appFiles`, for apps one of whose files is the thread that moves the udp tunnel's packets. Only that calls into C; the
 * native files that it loads for it lie in folders beside it, named as the library names them.
 */
export const appFilesWithTunnel = (entry: Readonly<Record<string, string>>): Options => {
  const base = appFiles(entry)
  const { resolve } = createRequire(new URL('../../libs/linux-net/package.json', import.meta.url))
  return {
    ...base,
    esbuildOptions(options, context) {
      base.esbuildOptions?.(options, context)
      // The form of the library for ESM asks for its own URL, which a CommonJS file has not.
      options.alias = { koffi: resolve('koffi') }
    },
    onSuccess: async () => {
      for (const folder of nativeFolders(resolve('koffi')))
        cpSync(folder, join('dist', folder.slice(dirname(folder).length)), { recursive: true })
    },
  }
}

/** The folders of native files of the library for calls into C, one per machine type and C library that is installed. */
function nativeFolders(library: string): readonly string[] {
  const packages = join(dirname(library), '../@koromix')
  return readdirSync(packages)
    .filter((name) => /^koffi-linux-(x64|arm64)$/.test(name))
    .flatMap((name) => readdirSync(join(packages, name)).map((folder) => join(packages, name, folder)))
    .filter((folder) => existsSync(join(folder, 'koffi.node')))
}

/** How every tool is built: ESM files with all that they need inside; CommonJS among that asks for `require`. */
export const toolFiles = (entry: Readonly<Record<string, string>>): Options => ({
  ...program,
  entry: { ...entry },
  format: 'esm',
  noExternal: [/^(?!(x11|usocket)$)/],
  external: ['x11', 'usocket'],
  banner: { js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);" },
})

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { expect, it } from 'vitest'

/**
 * The packages whose code is in a program. The bundler names each file above its code. A minified bundle has no such
 * comments, but still names the files that are evaluated on demand, in strings that may be wrapped.
 */
function packagesIn(folder: string): readonly string[] {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.cjs'))
  const names = files.flatMap((file) => {
    const text = readFileSync(join(folder, file), 'utf8').replaceAll('\\\n', '')
    return [...text.matchAll(/(?:\/\/ |")\.\.\/[\w./@-]*node_modules\/((?:@[^/]+\/)?[^/]+)\//g)].map(
      ([, name = '']) => name,
    )
  })
  return [...new Set(names)]
}

it('beside each program that was built stand the licences of what is inside', () => {
  const folders = readdirSync(join(projectRoot, 'apps')).map((name) => join(projectRoot, 'apps', name, 'dist'))
  const programs = folders.filter(existsSync).map((folder) => ({ folder, packages: packagesIn(folder) }))
  const packagesOf = (app: string) => programs.find(({ folder }) => folder.endsWith(`/${app}/dist`))?.packages
  expect(packagesOf('kvd')).toContain('bcryptjs')
  expect(packagesOf('fleetd')).toEqual(expect.arrayContaining(['bcryptjs', 'dbus-next', 'valibot']))
  expect(packagesOf('fleetctl')).toContain('fast-glob')
  const missing = programs.flatMap(({ folder, packages }) => {
    const licences = packages.length === 0 ? '' : readFileSync(join(folder, 'LICENSES.txt'), 'utf8')
    return packages.filter((name) => !licences.includes(`\n${name} `) && !licences.startsWith(`${name} `))
  })
  expect(missing).toEqual([])
})

it('no program contains xml2js', () => {
  const folders = readdirSync(join(projectRoot, 'apps')).map((name) => join(projectRoot, 'apps', name, 'dist'))
  const files = folders
    .filter(existsSync)
    .flatMap((folder) => readdirSync(folder).map((name) => join(folder, name)))
    .filter((file) => /\.(?:[cm]?js|txt)$/.test(file))
  const containing = (text: string) => files.filter((file) => readFileSync(file, 'utf8').includes(text))
  expect(containing('dbus-next')).not.toEqual([])
  expect(containing('xml2js')).toEqual([])
})

/** What fleetctl can do, a program can do with the public entries (docs/decisions/029-public-api.md). */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import glob from 'fast-glob'
import { expect, it } from 'vitest'
import { libraries, publishedLibraries } from './libraries.ts'

const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8')

/** All that fleetctl imports from `/internal` entries and private packages, by the reason why a program needs none of it. */
const privateImports = {
  'defaults and limits, which help and messages show':
    'architectureKey clusterDomain defaultConfigFile defaultCrlFileForCa defaultPrefix defaultStateDirectory ' +
    'defaultStoreEndpoint defaultSupervisorDirectory defaultUnitsDirectory nameServerAddress resolvConfPath ' +
    'secretBytesMax targetStates upstreamConfPath',
  'parsing and printing':
    'decodeBytes describeOmittedFindings escapeControlCharacters escapeInvisibleChars imageDirectoryOf ' +
    'metadataWarnings parseCapacity parseFleetName programVersion renderAmount shortHash withDefaultServiceSuffix',
  'names and suggestions for a message':
    'nearestWord nearestWords readKnownMachinesOrNone readUnitDescription suggestArgumentFix suggestNames unknownNameError',
  'helpers that know nothing of a cluster':
    'getOrCreate groupBy hasCause runCooperatively systemErrorCode timeLeftMs tryOrUndefined urlHostname',
}

/** The terminal, atomic writes, and sentences. */
const unlisted = ['@cluster/cli', '@cluster/fs', '@cluster/fleet-ops/internal/text']

const isPrivate = (specifier: string): boolean =>
  specifier.includes('/internal') || libraries.some((one) => one.private && `${specifier}/`.startsWith(`${one.name}/`))

it('fleetctl imports no operation that a program cannot import', () => {
  const imports = /(?:\{([^{}]*)\} from |\w from |import\()'(@cluster\/[^']*)'/g
  const names = glob
    .sync('apps/fleetctl/src/**/!(*.test).ts', { cwd: projectRoot })
    .flatMap((file) => [...read(file).matchAll(imports)])
    .filter(([, , specifier = '']) => isPrivate(specifier) && !unlisted.includes(specifier))
    .flatMap(([, list, specifier = '']) => list?.match(/\b(?!type )\w+/g) ?? specifier)
  const allowed = Object.values(privateImports).flatMap((list) => list.split(' '))
  expect([...new Set(names)].sort(), 'export the operation from a public entry').toEqual(allowed.sort())
})

it('no function of fleet-ops/internal/text can reach a cluster', () => {
  const exported = read('libs/fleet-ops/src/internal-text.ts').matchAll(/\{([^}]*)\} from '(.*)'/g)
  const offenders = [...exported].flatMap(([, list = '', file = '']) => {
    const source = read(join('libs/fleet-ops/src', file))
    const takesClient = (name: string): boolean =>
      new RegExp(`export [\\w* ]+ ${name}\\b[^)\\n]*\\([^)]*\\b(\\w+Context|FleetClient)\\b`).test(source)
    return (list.match(/\w+/g) ?? []).filter(takesClient)
  })
  expect(offenders).toEqual([])
})

const [, table = ''] = /^## The commands of fleetctl\n(.*?)^## /ms.exec(read('libs/fleet-ops/README.md')) ?? []
const column = (at: number): readonly string[] =>
  table
    .split('\n')
    .flatMap((row) => Array.from(row.split('|')[at]?.matchAll(/`([^`]+)`/g) ?? [], ([, code = '']) => code))

it('the README of fleet-ops has a row for every command', () => {
  const commands = Array.from(
    read('apps/fleetctl/src/fleetctl.ts').matchAll(/import\('.\/commands\/(.*)\.ts'\)/g),
    ([, name]) => name,
  )
  const listed = new Set(column(1).map((command) => command.split(' ')[0]))
  expect([...listed, 'fd-forward', 'verify', 'version'].sort()).toEqual(commands.sort())
})

it('every call in those rows is public', () => {
  const api = new Set(publishedLibraries.flatMap(({ folder }) => read(`${folder}/api-report.md`).match(/\w+/g) ?? []))
  const calls = column(2).flatMap((code) => /^(?:ops\.|fleet\.)?(\w+)$/.exec(code)?.[1] ?? [])
  expect(calls).toContain('requestReboots')
  expect(calls.filter((name) => !api.has(name))).toEqual([])
})

/** Reads the unit files in a manager's folder, with their drop-ins, as systemd does in a daemon-reload. */

import { readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { tryOrUndefined } from '@cluster/prelude'
import { createUnitTree, loadUnit, type UnitTreeEntry } from '@cluster/unit-file'
import { decodeBytes, indexUnitFiles, type SpecifierContext } from '@cluster/unit-file/internal'
import { readUnitDefinition, type UnitDefinition } from '@cluster/unit-manager'
import { withLocalSets } from './file-sets.ts'
import { supervisorAccount } from './service/accounts.ts'
import { checkUnitOptionSupport } from './supported-options.ts'

/** The result of loading a unit file with its drop-ins. */
export type UnitLoadResult =
  | {
      readonly loadState: 'loaded'
      readonly definition: UnitDefinition
      readonly description?: string | undefined
      readonly ignoredKeys: readonly string[]
    }
  | { readonly loadState: string; readonly problem: string; readonly definition?: never; readonly description?: never }

/** Loads the named units from `folder`. */
export function readUnits(
  folder: string,
  names: readonly string[],
  context: SpecifierContext,
): ReadonlyMap<string, UnitLoadResult> {
  const tree = createUnitTree(readFolder(folder))
  const searchPath = { directories: [folder] }
  const files = indexUnitFiles(tree, searchPath)
  const textAt = (path: string): string => {
    const node = tree.follow(path)
    if (node?.kind !== 'file') return ''
    return typeof node.content === 'string' ? node.content : decodeBytes(node.content)
  }

  function read(name: string): UnitLoadResult {
    const loaded = loadUnit(tree, name, { specifiers: context, searchPath, files })
    if (!loaded.ok) return { loadState: 'bad-setting', problem: loaded.error.message }
    const { evaluation, messages, fragment, dropIns, loadState } = loaded.value
    if (evaluation === undefined || loadState !== 'loaded') {
      const said = messages.filter(({ priority }) => priority === 'error' || priority === 'notice')
      const why = evaluation?.loadError ?? `Unit ${name} not found.`
      return { loadState, problem: [why, ...said.map(({ text }) => text)].join(' ') }
    }
    const texts = [fragment, ...dropIns].filter((path) => path !== undefined).map(textAt)
    const reports = texts.map((text) => checkUnitOptionSupport(name, text, supervisorAccount(name, context)))
    const refusals = reports.flatMap((report) => report.refusals)
    if (refusals.length > 0) return { loadState: 'bad-setting', problem: `${name}: ${refusals.join('; ')}` }
    const { description } = evaluation
    const definition = readUnitDefinition(evaluation, texts[0] ?? '', context)
    const ignoredKeys = [...new Set(reports.flatMap((report) => report.ignoredKeys))]
    return { loadState: 'loaded', definition, description, ignoredKeys }
  }

  return new Map(names.map((name) => [name, read(name)]))
}

/** Reads the files in the directory and in its drop-in directories (`*.d`). */
function readFolder(folder: string): readonly UnitTreeEntry[] {
  const directory = dirname(folder)
  return readdirSync(folder).flatMap((name) => {
    const path = join(folder, name)
    if (name.endsWith('.d') && statSync(path).isDirectory()) {
      return readdirSync(path).flatMap((inner) => readEntry(join(path, inner), directory))
    }
    return readEntry(path, directory)
  })
}

/** Skips entries that were deleted in the meantime or are not files. */
const readEntry = (path: string, directory: string): readonly UnitTreeEntry[] =>
  tryOrUndefined(() => [{ path, content: withLocalSets(readFileSync(path), directory) }]) ?? []

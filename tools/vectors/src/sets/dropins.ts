/** Recorded from systemd 252: a tree of files → the merged unit. */

import { createUnitTree, loadUnit, type UnitTree, type UnitTreeEntry } from '@cluster/unit-file'
import { differences } from '../differences.ts'
import { objectIn, objectsIn, type RecordedCase, recordedFiles, textIn } from '../recorded-cases.ts'
import type { Difference, VectorSet } from '../vector-set.ts'
import { toSpecifierContext } from './specifiers.ts'

/** Files of the folder whose cases have `files`, and a `unit` with what was `expected` of it. */
export const dropins: VectorSet = {
  name: 'dropins',
  cases: (folder) =>
    recordedFiles(folder, ['files', 'expected']).flatMap(({ file, cases }) =>
      cases.map((recorded) => ({ name: `${file}: ${textIn(recorded, 'name')}`, run: () => compareUnit(recorded) })),
    ),
}

const treeOf = (recorded: RecordedCase): UnitTree => createUnitTree(objectsIn(recorded, 'files').map(entryOf))

function entryOf(file: RecordedCase): UnitTreeEntry {
  const path = textIn(file, 'path')
  if (typeof file['link'] === 'string') return { path, link: file['link'] }
  const bytes = file['textBase64']
  return { path, content: typeof bytes === 'string' ? Buffer.from(bytes, 'base64') : textIn(file, 'text') }
}

/** The machine on which all units were recorded. */
const specifiers = toSpecifierContext({
  scope: 'system',
  architecture: 'x86-64',
  machineId: '11112222333344445555666677778888',
  bootId: 'c27e97824e3a4c63b9f3fa5f19ed7ca8',
  hostName: 'web7.example.org',
  prettyHostName: 'Web Seven',
  kernelRelease: '6.1.0-40-amd64',
  osRelease: {
    ID: 'debian',
    VERSION_ID: '12',
    VARIANT_ID: 'edge',
    BUILD_ID: '2024-01-02',
    IMAGE_ID: 'fleetos',
    IMAGE_VERSION: '33',
  },
  user: 'root',
  uid: 0,
  group: 'root',
  gid: 0,
  home: '/root',
  shell: '/bin/bash',
  runtimeDir: '/run',
  stateDir: '/var/lib',
  cacheDir: '/var/cache',
  logsDir: '/var/log',
  configDir: '/etc',
  tmpDir: '/tmp',
  varTmpDir: '/var/tmp',
  credentialsDir: '/run/credentials',
})

function compareUnit(recorded: RecordedCase): readonly Difference[] {
  const loaded = loadUnit(treeOf(recorded), textIn(recorded, 'unit'), { specifiers })
  if (!loaded.ok) return differences(recorded['expected'], loaded.error.message)
  const { evaluation, loadState, id, names, fragment, dropIns, wants, requires, messages } = loaded.value
  const { environment, execStart, ...expected } = objectIn(recorded, 'expected')
  const commands = evaluation?.commands.get('ExecStart') ?? []
  const actual = {
    loadState,
    id,
    names,
    fragment: fragment ?? null,
    dropIns,
    description: evaluation?.description ?? id,
    wants: wants.length === 0 ? undefined : wants,
    requires: requires.length === 0 ? undefined : requires,
    messages: messages.length === 0 ? undefined : messages.map(({ kind: _, ...recorded }) => recorded),
  }
  return [
    ...differences(expected, actual),
    // Only types of units that start processes have these two.
    ...(environment === undefined ? [] : differences(environment, evaluation?.environment ?? [], 'environment')),
    ...(execStart === undefined
      ? []
      : differences(
          execStart,
          commands.map(({ argv }) => argv),
          'execStart',
        )),
  ]
}

/** Everything that a published library opens is a `Handle` or a `SyncHandle` of the prelude. It reads the API reports. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import glob from 'fast-glob'
import { expect, it } from 'vitest'
import { declarationsOfReport, libraries, publishedLibraries } from './libraries.ts'

/** Exports that look like handles and are none, with the reason. */
const exceptions: Readonly<Record<string, string>> = {
  connectFleetOps: 'the one for a web page uses `fetch`, and has nothing to close',
  KvStoreUnderTest: 'a port: the contract suite closes it',
}

const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8')
const closingMethod =
  /^ {4}(readonly )?(close|destroy|disconnect|dispose|release|resign|shutdown|stop|terminate)(: )?\((\)|\w+\?|graceMs)/m

/** The names of the exports that open something or have a closing method, and give no handle. */
function findOwnWays(report: string): readonly string[] {
  const declarations = declarationsOfReport(report)
  const handles = new Set(['Handle', 'SyncHandle'])
  const namesHandle = (text = ''): boolean => (text.match(/\w+/g) ?? []).some((word) => handles.has(word))
  // A type is a handle if its first line extends one. A set's iteration visits the names that are added meanwhile.
  for (const _ of handles)
    for (const { kind, name, text } of declarations)
      if (kind !== 'function' && namesHandle(text.split('\n')[0])) handles.add(name)
  return declarations
    .filter(({ isExported, kind, name, text }) => {
      if (!isExported || handles.has(name)) return false
      if (/Disposable\b|Symbol\.(asyncD|d)ispose/.test(text)) return true
      if (kind !== 'function') return closingMethod.test(text)
      const opens = /^(connect(?!To)|listen|open|serve|start)([A-Z]|$)/.test(name)
      return opens && !namesHandle(text.slice(text.lastIndexOf('): ')))
    })
    .map(({ name }) => name)
}

it('every public handle has the type Handle or SyncHandle', () => {
  const reports = publishedLibraries.map(({ folder }) => read(`${folder}/api-report.md`)).join('')
  expect(findOwnWays(reports).toSorted()).toEqual(Object.keys(exceptions).toSorted())
})

it('every Handle comes from createHandle, which makes close idempotent', () => {
  const patterns = libraries.map(({ folder }) => `${folder}/src/**/!(*.test).ts`)
  // A class cannot spread a handle, so it assigns its `close`.
  const byHand = (path: string): boolean => /\[Symbol\.asyncDispose\](?! = this\.close\b)/.test(read(path))
  expect(glob.sync(patterns, { cwd: projectRoot }).filter(byHand)).toEqual(['libs/internal/prelude/src/handle.ts'])
})

it.each([
  ['export type A = AsyncDisposable & {\n};', ['A']],
  ['export type A = {\n    readonly stop: () => void;\n};', ['A']],
  ['export interface A {\n    close(graceMs: number): void;\n}', ['A']],
  ['export function openA(b: Handle): A;', ['openA']],
  ['export type A = B & {\n};\n\nexport interface B extends Handle {\n}\n\nexport function openA(): Promise<A>;', []],
])('finds in %j: %j', (report, names) => expect(findOwnWays(`${report}\n\`\`\``)).toEqual(names))

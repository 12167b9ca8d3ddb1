/** The table fits the code and the documents as they are. `npm run plant` shows that its bugs are caught. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { expect, it } from 'vitest'
import { plant } from '../src/planted-bug.ts'
import { plantedBugs } from '../src/table.ts'

const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8')
const passagesOf = (document: string): readonly string[] =>
  plantedBugs.flatMap(({ promise: [path, passage] }) => (path === document ? [passage] : []))

it.each(plantedBugs)('$name fits its source, quotes its promise, and names a test of npm test', (bug) => {
  const [document, passage] = bug.promise
  const [testFile] = bug.test
  expect(plant(read(bug.file), bug) === read(bug.file), 'the bug changes nothing').toBe(false)
  expect(read(document).includes(passage), `${document} says: ${passage}`).toBe(true)
  expect(testFile).toMatch(/(?<!\.system|\.e2e)\.test\.ts$/)
  expect(read(testFile).includes('shared/vectors'), 'the test needs files that users do not have').toBe(false)
})

it('no two bugs have the same name', () => {
  const names = plantedBugs.map(({ name }) => name)
  expect(names.filter((name, index) => names.indexOf(name) !== index)).toEqual([])
})

it('every footnote of docs/security.md has a planted bug', () => {
  const marks = read('docs/security.md').match(/^\[\^[\w-]+\](?=:)/gm) ?? ['no footnote was found']
  expect(marks.filter((mark) => !passagesOf('docs/security.md').includes(mark))).toEqual([])
})

it('every invariant of ARCHITECTURE.md has a planted bug', () => {
  const section = /^## Invariants$.*?(?=^## )/ms.exec(read('ARCHITECTURE.md'))?.[0]
  const invariants = section?.match(/^- .*/gm) ?? ['no invariant was found']
  const passages = passagesOf('ARCHITECTURE.md')
  expect(invariants.filter((invariant) => !passages.some((passage) => invariant.includes(passage)))).toEqual([])
})

it.each(['b', 'a a'])('a bug that replaces "a" does not fit "%s"', (source) => {
  expect(() => plant(source, { name: 'n', about: '', file: 'f', find: 'a', replace: '' })).toThrow('no longer fits')
})

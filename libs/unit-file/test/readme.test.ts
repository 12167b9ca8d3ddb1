import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { expect, it } from 'vitest'

const readme = readFileSync(new URL('../README.md', import.meta.url), 'utf8')

it('the example in the README corrects the unit in the README, and prints what the README says', async () => {
  const [before = '', after = ''] = [...readme.matchAll(/```ini\n(.*?)```/gs)].map(([, text]) => text)
  const folder = mkdtempSync(join(tmpdir(), 'unit-file-readme-'))
  const path = join(folder, 'web.service')
  const own = process.argv
  try {
    writeFileSync(path, before)
    process.argv = [...own.slice(0, 2), path]
    await expectReadmeExample(import.meta.url)
    expect(readFileSync(path, 'utf8')).toBe(after)
  } finally {
    process.argv = own
    rmSync(folder, { recursive: true })
  }
})

it('the example of evaluation prints what the README says', () =>
  expectReadmeExample(import.meta.url, 'readme-effective-example.ts'))

it('the example of specifiers prints what the README says', () =>
  expectReadmeExample(import.meta.url, 'readme-specifiers-example.ts'))

it('the example of edits prints what the README says', () =>
  expectReadmeExample(import.meta.url, 'readme-edit-example.ts'))

/** The script that brings files, run by a real shell. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { readOptionsOrEmpty } from '@cluster/unit-file'
import { expect, it, onTestFinished } from 'vitest'
import { renderFileWriterService } from '../src/files-unit.ts'

it('containers: writes files of any name and size, removes deleted ones, and keeps container data', () => {
  const folder = mkdtempSync(`${tmpdir()}/files-unit-`)
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const bring = (files: Readonly<Record<string, string>>): void => {
    const found = new Map(Object.entries(files).map(([path, text]) => [path, { kind: 'text', text } as const]))
    const lines = readOptionsOrEmpty(renderFileWriterService(`${folder}/shop`, found)).filter(
      ({ name }) => name === 'StandardInputData',
    )
    execFileSync('/bin/sh', ['-e'], { input: Buffer.concat(lines.map(({ value }) => Buffer.from(value, 'base64'))) })
  }
  const odd = `-it's "5 %" of $HOME\\n\né`
  bring({})
  bring({ [odd]: odd.repeat(8000), 'old.html': '' })
  expect(readFileSync(`${folder}/shop/${odd}`, 'utf8')).toBe(odd.repeat(8000))
  writeFileSync(`${folder}/shop/data`, 'of a container')
  bring({ 'new.html': '' })
  expect(readdirSync(`${folder}/shop`).sort()).toEqual(['data', 'new.html'])
})

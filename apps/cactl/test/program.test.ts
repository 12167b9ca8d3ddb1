/** The program as `npm run build` has bundled it, in a process of its own, under both names. */
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { version } from '../src/version.ts'

const packageFolder = fileURLToPath(new URL('..', import.meta.url))
let folder = ''

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'cactl-program-'))
  cpSync(join(packageFolder, 'dist'), folder, { recursive: true })
})
afterAll(() => rmSync(folder, { recursive: true }))

const run = (program: string, ...words: readonly string[]) => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [join(folder, program), ...words], {
    cwd: folder,
    encoding: 'utf8',
  })
  return { status, stdout, stderr }
}

it('has the version of its package', () => {
  expect(JSON.parse(readFileSync(join(packageFolder, 'package.json'), 'utf8'))).toMatchObject({ version })
  expect(run('cactl.cjs', '--version').stdout).toBe(`cactl version ${version}\n`)
})

it('makes an authority as etcd-ca, in the folder that etcd-ca takes', () => {
  expect(run('etcd-ca.cjs', 'init')).toEqual({ status: 0, stdout: 'Created ca/key\nCreated ca/crt\n', stderr: '' })
  expect(readFileSync(join(folder, '.etcd-ca/ca.crt'), 'utf8')).toContain('BEGIN CERTIFICATE')
})

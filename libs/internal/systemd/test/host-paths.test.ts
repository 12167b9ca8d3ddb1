/** The two scripts of `CreateHostPath=`, in a real shell. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { ok } from '@cluster/prelude'
import { findHostPaths, readOptionsOrEmpty, renderHostPathCommand } from '@cluster/unit-file/internal'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { probePaths } from '../src/probe-paths.ts'

let root: string
beforeEach(() => {
  root = mkdtempSync(`${tmpdir()}/host-paths-`)
  mkdirSync(`${root}/empty`)
  writeFileSync(`${root}/file`, 'kept')
})
afterEach(() => rmSync(root, { recursive: true }))

const optionsOf = (value: string) => readOptionsOrEmpty(`[X-Fleet]\nCreateHostPath=${value}\n`)

function start(...names: string[]) {
  const command = renderHostPathCommand(optionsOf(names.map((name) => `"${root}/${name}"`).join(' '))) ?? ''
  const line = command.slice(1).replaceAll('$$', '$')
  return spawnSync('sh', ['-c', line], { encoding: 'utf8' })
}

it('gives systemd and the machines the same paths', () => {
  const options = optionsOf(String.raw`"/a \"b\"" /c\x20$d /100%%i/%i`)
  expect(findHostPaths('web@1.service', options)).toEqual(['/a "b"', '/c $d', '/100%i/1'])
  expect(renderHostPathCommand(options)).toContain(String.raw` "/a \"b\"" "/c $$d" /100%%i/%i`)
})

it('creates a missing path, also after it was deleted, and leaves a file alone', () => {
  expect(start('file', 'new/my films').status).toBe(0)
  rmSync(`${root}/new`, { recursive: true })
  expect(start('file', 'new/my films').status).toBe(0)
  expect([existsSync(`${root}/new/my films/.`), readFileSync(`${root}/file`, 'utf8')]).toEqual([true, 'kept'])
  expect(start('file/below').status).toBe(1)
})

it('tells missing, empty and other paths apart', async () => {
  const capture = async ([program = '', ...args]: readonly string[]) =>
    ok(execFileSync(program, args, { encoding: 'utf8' }))
  const paths = ['missing', 'empty', 'file', ''].map((name) => `${root}/${name}`)
  expect(await probePaths(paths, new AbortController().signal, capture)).toEqual([
    'missing',
    'empty',
    'filled',
    'filled',
  ])
})

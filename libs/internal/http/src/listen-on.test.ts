import { chmodSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { listenOn } from './listen-on.ts'

it('a socket is closed to others from its first moment, whatever the umask', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'listen-on-'))
  const path = join(folder, 'a.sock')
  const server = createServer()
  const mask = process.umask(0)
  const modes: number[] = []
  try {
    const listening = listenOn(server, { kind: 'unix', path, mode: 0o660 })
    modes.push(statSync(path).mode & 0o777)
    await listening
    modes.push(statSync(path).mode & 0o777, process.umask(0))
  } finally {
    process.umask(mask)
    server.close()
    rmSync(folder, { recursive: true })
  }
  expect(modes).toEqual([0o600, 0o660, 0])
})

it.each([
  ['by default', {}, 0o700, 0o660],
  ['in a directory that others can enter', { mode: 'as-directory' }, 0o711, 0o660],
  ['by its directory', { mode: 'as-directory' }, 0o770, 0o666],
] as const)('a socket is closed to other users %s', async (_, options, directoryMode, socketMode) => {
  const folder = mkdtempSync(join(tmpdir(), 'listen-on-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  chmodSync(folder, directoryMode)
  const path = join(folder, 'a.sock')
  await using server = createServer()
  await listenOn(server, { kind: 'unix', path, ...options })
  expect(statSync(path).mode & 0o777).toBe(socketMode)
})

import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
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

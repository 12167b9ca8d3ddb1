import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { openInBrowser } from './desktop.ts'

it('the browser gets the link in a private file, and not on its command line', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'desktop-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const record = join(folder, 'arguments')
  for (const name of ['open', 'xdg-open'])
    writeFileSync(join(folder, name), `#!/bin/sh\necho "$@" >'${record}'\n`, { mode: 0o755 })
  vi.stubEnv('PATH', folder).stubEnv('TMPDIR', folder).stubEnv('DISPLAY', ':0').stubEnv('SSH_CONNECTION', '')
  onTestFinished(() => void vi.unstubAllEnvs())

  const page = openInBrowser(() => 'http://127.0.0.1:1/console/#code=canary')
  await expect.poll(() => readFileSync(record, 'utf8')).toContain('\n')
  const path = readFileSync(record, 'utf8').trim()
  expect(path).not.toContain('canary')
  expect(readFileSync(path, 'utf8')).toContain('#code=canary')
  expect(statSync(path).mode & 0o777).toBe(0o600)
  page?.[Symbol.dispose]()
  expect(existsSync(path)).toBe(false)
})

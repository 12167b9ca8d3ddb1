import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { openStore } from '../src/index.ts'

it('the first request after a restart sees the last entry of a log that is replayed in several steps', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'long-log-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  {
    await using store = await openStore({ dir, threads: 'none' })
    await Promise.all(Array.from({ length: 1200 }, (_, at) => store.put('/count', `${at}`)))
  }
  await using store = await openStore({ dir, threads: 'none', serve: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  const response = await fetch(`${store.url}/v2/keys/count`)
  expect(await response.json()).toMatchObject({ node: { value: '1199' } })
})

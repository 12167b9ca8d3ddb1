/** `npm start` without `--exit`, which stays up. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { expect, it, onTestFinished } from 'vitest'
import { type EnvMarker, killMarked, markedProcesses } from '../src/marked-processes.ts'

it("prints the console's link, serves it until Ctrl-C, and leaves nothing behind", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'demo-test-'))
  const mark: EnvMarker = ['TMPDIR', folder]
  onTestFinished(async () => {
    await killMarked(mark)
    rmSync(folder, { recursive: true })
  })
  const child = spawn(process.execPath, [join(import.meta.dirname, '../dist/local-demo.js')], {
    env: { PATH: process.env['PATH'], TMPDIR: folder },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const closed = once(child, 'close')
  let page = ''
  for await (const line of createInterface({ input: child.stdout })) {
    if (!line.includes('/console/#code=')) continue
    page = await (await fetch(line)).text()
    child.kill('SIGINT')
  }
  expect(page).toContain('csp-nonce')
  expect([(await closed)[0], markedProcesses(mark), readdirSync(folder)]).toEqual([0, [], []])
})

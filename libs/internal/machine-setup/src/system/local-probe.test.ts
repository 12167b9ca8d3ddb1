import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { resolvesInContainer } from './local-probe.ts'

it("Node in a container's network has the flags that keep its inspector from listening", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'host-probe-'))
  const { execArgv } = process
  onTestFinished(() => {
    process.execArgv = execArgv
    vi.unstubAllEnvs()
    rmSync(folder, { recursive: true })
  })
  writeFileSync(join(folder, 'nsenter'), '#!/bin/sh\necho "$@" > "$0.args"', { mode: 0o755 })
  vi.stubEnv('PATH', folder)
  process.execArgv = ['--inspect-port=[ff00::]:0', '--inspect']
  await resolvesInContainer('7', '169.254.53.53')
  const args = readFileSync(join(folder, 'nsenter.args'), 'utf8')
  expect(args).toContain(`--net ${process.execPath} --inspect-port=[ff00::]:0 -e `)
})

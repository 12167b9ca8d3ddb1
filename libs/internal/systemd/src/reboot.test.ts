import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startRebootTarget } from './reboot.ts'

/** Makes a script the only program on the PATH, and returns a reader of its last arguments. */
function fakeSystemctl(script: string): () => string {
  const folder = mkdtempSync(join(tmpdir(), 'reboot-'))
  const lines = ['#!/bin/sh', 'echo "$@" > "$0.args"', '[ "$1" = --version ] && exit', script]
  writeFileSync(join(folder, 'systemctl'), lines.join('\n'), { mode: 0o755 })
  vi.stubEnv('PATH', folder)
  onTestFinished(() => {
    vi.unstubAllEnvs()
    rmSync(folder, { recursive: true })
  })
  const readArguments = () => readFileSync(join(folder, 'systemctl.args'), 'utf8').trim()
  // The real systemctl would reboot this machine, so a harmless call comes first.
  execFileSync('systemctl', ['--version'])
  expect(readArguments()).toBe('--version')
  return readArguments
}

it('a reboot is a job that neither a logged-in user nor a later job can cancel', async () => {
  const readArguments = fakeSystemctl('exit 0')
  await startRebootTarget()
  expect(readArguments()).toBe('start --no-block --no-ask-password --job-mode=replace-irreversibly reboot.target')
})

it('a reboot has not failed if the shutdown ends systemctl', async () => {
  fakeSystemctl('kill -TERM $$')
  await expect(startRebootTarget()).resolves.toBeUndefined()
})

it("a refused reboot fails with systemd's reason", async () => {
  fakeSystemctl('echo Access denied >&2; exit 1')
  await expect(startRebootTarget()).rejects.toMatchObject({ code: 'systemd/host', message: 'Access denied' })
})

/** The script behind `fleetctl names setup`, with /etc and /run in a temporary folder and a systemctl that only logs. */
import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

function createMachine(resolvConf: string) {
  const root = mkdtempSync(join(tmpdir(), 'names-setup-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  for (const folder of ['etc/systemd/system/sockets.target.wants', 'run/systemd/system'])
    mkdirSync(join(root, folder), { recursive: true })
  const script = readFileSync(new URL('../files/names-setup', import.meta.url), 'utf8')
  const moved = script.replaceAll(/\/(?:etc|run)\b/g, (path) => root + path)
  writeFileSync(join(root, 'names-setup'), moved, { mode: 0o755 })
  writeFileSync(join(root, 'systemctl'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 })
  writeFileSync(join(root, 'etc/resolv.conf'), resolvConf)
  const env = { PATH: `${root}:${process.env['PATH']}` }
  return {
    run(step: string) {
      const result = spawnSync(join(root, 'names-setup'), [step], { env, encoding: 'utf8' })
      expect(result.status, result.stderr).toBe(0)
      return result
    },
    resolvConf: () => readFileSync(join(root, 'etc/resolv.conf'), 'utf8'),
  }
}

it('undo restarts systemd-resolved only if resolv.conf has named our server', () => {
  const { run, resolvConf } = createMachine('nameserver 127.0.0.53\n')
  expect(run('undo').stdout).not.toContain('systemd-resolved')
  run('switch')
  expect(run('undo')).toMatchObject({ stdout: expect.stringContaining('try-restart systemd-resolved'), stderr: '' })
  expect(resolvConf()).toBe('nameserver 127.0.0.53\n')
})

it('undo never brings our own server back', () => {
  const { run, resolvConf } = createMachine('nameserver 169.254.53.53\nnameserver 192.0.2.1\n')
  run('switch')
  run('undo')
  expect(resolvConf()).toBe('nameserver 192.0.2.1\n')
})

it('undo warns if the former servers are gone', () => {
  expect(createMachine('nameserver 169.254.53.53\n').run('undo').stderr).toContain('write them into it')
})

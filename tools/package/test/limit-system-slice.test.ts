import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

const mib = 2 ** 20

it.each([
  ['leaves 35 % of a small machine', { totalMib: 1000 }, 650],
  ['leaves 400 MiB and 1 % of a large machine', { totalMib: 10_000 }, 9500],
  ['keeps the limit of the administrator', { totalMib: 1000, max: '123' }, undefined],
  ['sets no limit below the memory in use', { totalMib: 1000, usedMib: 700 }, undefined],
])('limit-system-slice %s', (_, machine: { totalMib: number; max?: string; usedMib?: number }, limitMib) => {
  const root = mkdtempSync(join(tmpdir(), 'limit-system-slice-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  writeFileSync(join(root, 'meminfo'), `MemTotal:   ${machine.totalMib * 1024} kB\n`)
  writeFileSync(join(root, 'memory.max'), `${machine.max ?? 'max'}\n`)
  writeFileSync(join(root, 'memory.stat'), `anon ${(machine.usedMib ?? 10) * mib}\nanon_thp 0\n`)
  const script = readFileSync(new URL('../files/limit-system-slice', import.meta.url), 'utf8')
    .replace('/sys/fs/cgroup/system.slice', root)
    .replace('/proc', root)
    .replace('systemctl', 'echo')
  const expected = limitMib === undefined ? '' : `set-property --runtime system.slice MemoryMax=${limitMib * mib}\n`
  expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe(expected)
})

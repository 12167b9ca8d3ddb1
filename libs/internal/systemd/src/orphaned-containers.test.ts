import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { silentLogger } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { stopOrphanedContainers } from './orphaned-containers.ts'

it('containers: stops those of an earlier boot once docker is up, and keeps those of this boot', async () => {
  const folder = mkdtempSync(`${tmpdir()}/returned-`)
  try {
    const note = (container: string, boot: string): void =>
      writeFileSync(`${folder}/${container}`, `${boot}\n/usr/bin/docker\n`)
    note('old', 'b-b')
    note('gone', 'b-b')
    note('new', `${'a'.repeat(8)}-${'a'.repeat(24)}`)
    const answers = ['Cannot connect to the Docker daemon', undefined]
    const asked: string[] = []
    const run = async (argv: readonly string[]): Promise<string | undefined> => {
      asked.push(argv.join(' '))
      return argv.join().includes('=old)') ? answers.shift() : undefined
    }
    const clock = { nowMs: () => 0, monotonicMs: () => 0, sleep: async () => undefined }
    const signal = new AbortController().signal
    await stopOrphanedContainers({ folder, bootId: 'a'.repeat(32), clock, log: silentLogger, run }, signal)
    expect(asked.map((line) => /label=fleet.unit=(\w+)/.exec(line)?.[1]).sort()).toEqual(['gone', 'old', 'old'])
    expect(readdirSync(folder)).toEqual(['new'])
  } finally {
    rmSync(folder, { recursive: true })
  }
})

import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { benchStart } from '../src/start/start.ts'

it('starts command lines on a cluster, beside Node alone', async () => {
  const context = { root: join(import.meta.dirname, '../../..'), folder: tmpdir(), say: () => undefined }
  const report = await benchStart({ rounds: 1, starts: 1, commands: ['submit a.service'] }, context)
  expect(report.split('\n').slice(2)).toEqual([
    expect.stringMatching(/^\| an empty program \| 1\.00 \| \d+ ms \| 0 ms \|$/),
    expect.stringContaining('fleetctl submit a.service'),
    expect.stringContaining('kvctl --version'),
  ])
})

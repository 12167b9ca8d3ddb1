/** The short runs of what `npm run conformance` does at length. They need the built programs and Debian's etcd. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { sampleSize } from '@cluster/testing/support/sample-size'
import { describe, expect, it } from 'vitest'
import { compareWithEtcd } from '../src/differential/command.ts'
import { killUnderLoad } from '../src/kill/kill.ts'
import { kvdCommand, soloTimeoutFlags } from '../src/server-process.ts'

const root = fileURLToPath(new URL('../../../', import.meta.url))
const command = [...kvdCommand(root), ...soloTimeoutFlags]
const say = (): void => undefined
const has = (program: string): boolean =>
  ['/usr/bin', '/usr/local/bin', '/bin'].some((folder) => existsSync(join(folder, program)))
const hasEtcd = has('etcd')

// Thousands of writes or hundreds of passwords, one after the other: a busy machine takes minutes.
describe('kvd', { timeout: 900_000 }, () => {
  it.skipIf(!hasEtcd)('answers random requests as etcd 3.4 does', async () => {
    const { requests, differences } = await compareWithEtcd({ command, seed: 11, requests: sampleSize(4000), say })
    expect(differences).toEqual([])
    expect(requests).toBeGreaterThanOrEqual(sampleSize(4000))
  })

  it('loses no acknowledged write when it is killed under load', async () => {
    const { acknowledgements, wrong } = await killUnderLoad({ command, seed: 5, kills: sampleSize(8), say })
    expect(wrong).toEqual([])
    expect(acknowledgements).toBeGreaterThan(sampleSize(100))
  })
})

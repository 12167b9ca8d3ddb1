import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { foundCluster, resolveTrustDirectoryPaths } from '@cluster/trust'
import { expect, it, onTestFinished } from 'vitest'
import { chooseExternal } from './external.ts'

async function chooseFor(address: string) {
  const trustDir = mkdtempSync(join(tmpdir(), 'trust-'))
  onTestFinished(() => rmSync(trustDir, { recursive: true }))
  await foundCluster(resolveTrustDirectoryPaths(trustDir), { machine: 'a'.repeat(32), address, nowMs: 1e12 })
  return await chooseExternal({
    names: [],
    patterns: [],
    canReach: undefined,
    publicIp: undefined,
    waitMs: 0,
    trustDir,
  })
}

it('takes the interface of the address with which the machine has joined', async () =>
  expect(await chooseFor('10.9.0.1')).toEqual({ names: ['10.9.0.1'] }))

it('says that the overlay needs IPv4', () => expect(chooseFor('fd00::1')).rejects.toThrow('needs IPv4'))

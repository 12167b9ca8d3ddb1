/** Mistakes in `cluster join` that are found before anything is sent. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readCertificate } from '@cluster/pki'
import { readJoinToken } from '@cluster/trust'
import { isTokenForOtherCluster, resolveTrustDirectoryPaths } from '@cluster/trust/files'
import { afterAll, expect, it } from 'vitest'
import { fleetctlIn, readOnlyEmptyWorld } from './world.ts'

const folder = mkdtempSync(join(tmpdir(), 'fleetctl-cluster-'))
afterAll(() => rmSync(folder, { recursive: true }))

/** A machine on which `cluster init` was run. */
async function firstMachine() {
  const home = mkdtempSync(join(folder, 'machine-'))
  const world = await readOnlyEmptyWorld()
  const fleetctl = (words: string, stdin = '') =>
    fleetctlIn(world, [...words.split(' '), '--dir', home, '--config', join(home, 'fleet.conf')], { stdin })
  expect(await fleetctl('cluster init 127.0.0.1')).toMatchObject({ exit: 0 })
  const [, token = ''] = (await fleetctl('token create --store')).stdout.split("'")
  return { fleetctl, token, files: resolveTrustDirectoryPaths(join(home, 'trust')) }
}

it('a machine that has made a cluster of its own does not join another one', async () => {
  const [one, other] = [await firstMachine(), await firstMachine()]
  const { exit, stderr } = await one.fleetctl('cluster join --store', other.token)
  expect([exit, stderr]).toEqual([1, expect.stringContaining('this machine is in another cluster')])
})

it('the join command is refused on the machine that printed it', async () => {
  const { fleetctl, token } = await firstMachine()
  const { exit, stderr } = await fleetctl('cluster join --store', token)
  expect([exit, stderr]).toEqual([1, expect.stringContaining('paste the line on the machine that is to join')])
})

it('refuses to create a token that has already expired', async () => {
  expect(await (await firstMachine()).fleetctl('token create --minutes 0')).toMatchObject({ exit: 2, stdout: '' })
})

it('only a machine with an expired certificate can have missed a CA rotation', async () => {
  const [{ files, token }, other] = [await firstMachine(), await firstMachine()]
  const [own, unknown] = [readJoinToken(token), readJoinToken(other.token)]
  const endMs = +readCertificate(readFileSync(files.certFile)).notAfter
  expect(await isTokenForOtherCluster(files, own, endMs - 1)).toBe(false)
  expect(await isTokenForOtherCluster(files, unknown, endMs + 1)).toBe(true)
  rmSync(files.authority, { recursive: true })
  expect(await isTokenForOtherCluster(files, unknown, endMs - 1)).toBe(true)
  expect(await isTokenForOtherCluster(files, unknown, endMs + 1)).toBe(false)
})

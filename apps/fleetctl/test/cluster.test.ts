/** Mistakes in `cluster` and `machine readdress` that are found before anything is sent or changed. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readCertificate } from '@cluster/pki'
import { isTokenForOtherCluster, resolveTrustDirectoryPaths } from '@cluster/trust/files'
import { afterAll, expect, it } from 'vitest'
import { fleetctlIn, readOnlyEmptyWorld } from './world.ts'

const folder = mkdtempSync(join(tmpdir(), 'fleetctl-cluster-'))
afterAll(() => rmSync(folder, { recursive: true }))

const fingerprint = '0'.repeat(64)
const foreignToken = `https://127.0.0.1:1#${fingerprint}.store-00000000.${'a'.repeat(43)}`

async function newMachine() {
  const home = mkdtempSync(join(folder, 'machine-'))
  const [world, config] = [await readOnlyEmptyWorld(), join(home, 'fleet.conf')]
  const fleetctl = (words: string, stdin = '') =>
    fleetctlIn(world, [...words.split(' '), '--dir', home, '--config', config], { stdin })
  return { home, config, fleetctl, files: resolveTrustDirectoryPaths(join(home, 'trust')) }
}

async function firstMachine() {
  const machine = await newMachine()
  expect(await machine.fleetctl('cluster init 127.0.0.1')).toMatchObject({ exit: 0 })
  return machine
}

const refusal = (text: string) => ({ exit: 1, stderr: expect.stringContaining(text) })

it('a machine that has made a cluster neither joins another one, nor makes or restores a second', async () => {
  const { fleetctl } = await firstMachine()
  expect(await fleetctl('cluster join --store', foreignToken)).toMatchObject(
    refusal('this machine is in another cluster'),
  )
  expect(await fleetctl('cluster init 127.0.0.1')).toMatchObject(refusal('in a cluster already'))
  expect(await fleetctl('cluster restore some.backup')).toMatchObject(refusal('add --force'))
})

it('a former member whose fleet.conf is lost does not found a new cluster', async () => {
  const { fleetctl, home, config } = await firstMachine()
  rmSync(config)
  mkdirSync(join(home, 'store/log'), { recursive: true })
  expect(await fleetctl('cluster init 127.0.0.1')).toMatchObject(refusal('has been a member of a cluster'))
})

it('a restore from a file that is missing, or is no backup, leaves nothing behind', async () => {
  const { fleetctl, home } = await newMachine()
  const file = join(folder, 'notes.txt')
  expect(await fleetctl(`cluster restore ${file}`)).toMatchObject(refusal('cannot be read (ENOENT)'))
  writeFileSync(file, 'notes')
  expect(await fleetctl(`cluster restore --key-file ${file} ${file}`)).toMatchObject(refusal('not a backup'))
  expect(readdirSync(home)).toEqual([])
})

it('a member without data is not made the only one, and other machines are sent to a member', async () => {
  expect(await (await firstMachine()).fleetctl('cluster recover')).toMatchObject(refusal('store is empty'))
  for (const command of ['cluster recover', 'cluster rejoin'])
    expect(await (await newMachine()).fleetctl(command)).toMatchObject(refusal('does not keep the store'))
})

it('readdress changes the certificate and every address of a member, and only to one that the machine has', async () => {
  const { fleetctl, config, files } = await firstMachine()
  expect(await fleetctl('machine readdress 192.0.2.77')).toMatchObject(refusal('is not an address of this machine'))
  expect(await fleetctl('machine readdress 127.0.0.9 --members 127.0.0.9,127.0.0.8')).toMatchObject({ exit: 0 })
  expect(
    readFileSync(config, 'utf8')
      .match(/127[\d.:]+/g)
      ?.sort(),
  ).toEqual(['8:2380', '9:2379', '9:2380', '9:2380', '9:2381'].map((end) => `127.0.0.${end}`))
  expect(readCertificate(readFileSync(files.certFile)).extensions.subjectAltName[0]?.value).toBe('127.0.0.9')
})

it('refuses to create a token that has already expired', async () => {
  const answer = await fleetctlIn(await readOnlyEmptyWorld(), ['token', 'create', '--minutes', '0'])
  expect(answer).toMatchObject({ exit: 2, stdout: '' })
})

it('only a machine with an expired certificate can have missed a CA rotation', async () => {
  const { files } = await firstMachine()
  const own = { fingerprints: [readCertificate(readFileSync(files.caFile)).fingerprint] }
  const endMs = +readCertificate(readFileSync(files.certFile)).notAfter
  expect(await isTokenForOtherCluster(files, own, endMs - 1)).toBe(false)
  expect(await isTokenForOtherCluster(files, { fingerprints: [fingerprint] }, endMs - 1)).toBe(true)
  expect(await isTokenForOtherCluster(files, { fingerprints: [fingerprint] }, endMs + 1)).toBe(false)
})

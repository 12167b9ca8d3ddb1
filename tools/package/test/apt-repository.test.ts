import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { encryptKey } from 'openpgp'
import { afterAll, describe, expect, it } from 'vitest'
import { addToAptRepository, openAptRepository } from '../src/apt-repository.ts'
import type { Architecture } from '../src/elf.ts'
import { ensureSigningKey, readSigningKey } from '../src/signing-key.ts'
import { writePackage } from '../src/write-package.ts'

const folder = mkdtempSync(join(tmpdir(), 'cluster-apt-test-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

async function keyNamed(name: string) {
  await ensureSigningKey(join(folder, 'keys', name))
  return readSigningKey(join(folder, 'keys', name), undefined)
}

describe('the signing key', () => {
  it('is generated once, and only its owner can read it', async () => {
    const path = join(folder, 'keys/once')
    expect([await ensureSigningKey(path), await ensureSigningKey(path)]).toEqual([true, false])
    expect(statSync(path).mode & 0o777).toBe(0o600)
  })

  it('needs its passphrase if it has one', async () => {
    const path = join(folder, 'encrypted')
    const config = { s2kIterationCountByte: 1 }
    writeFileSync(path, (await encryptKey({ privateKey: await keyNamed('a'), passphrase: 'right', config })).armor())
    for (const wrong of [undefined, 'wrong']) await expect(readSigningKey(path, wrong)).rejects.toThrow('decrypted')
    expect((await readSigningKey(path, 'right')).isDecrypted()).toBe(true)
  })

  it('is refused if the file is missing or has only the public key', async () => {
    writeFileSync(join(folder, 'public'), (await keyNamed('a')).toPublic().armor())
    for (const name of ['public', 'missing']) {
      await expect(readSigningKey(join(folder, name), undefined)).rejects.toMatchObject({ code: 'package/bad-key' })
    }
  })
})

const hasApt = spawnSync('apt-get', ['--version']).status === 0
describe.skipIf(!hasApt)('the apt repository (needs apt)', () => {
  async function publish(name: string, version: string, architecture: Architecture, url?: string, content = '') {
    const contents = new Map([['usr/x', { kind: 'file', content } as const]])
    const made = {
      version,
      architecture,
      nodeVersion: '26.1.0',
      depends: ['systemd'],
      contents,
      setup: '#!/bin/sh\n',
      time: 1e9,
    }
    const { deb } = writePackage(made, join(folder, 'debs'), 'quick')
    return addToAptRepository(await openAptRepository(join(folder, name), await keyNamed('a'), url), deb, new Date())
  }

  /** The versions that the host's apt offers on such a machine, with a state of its own. */
  function versionsFor(architecture: Architecture, sources: string): readonly string[] {
    const root = mkdtempSync(join(folder, 'root-'))
    for (const path of ['var/lib/apt/lists', 'var/cache/apt']) mkdirSync(join(root, path), { recursive: true })
    writeFileSync(join(root, 'status'), '')
    const config = Object.entries({
      Dir: root,
      'Dir::Etc::SourceList': sources,
      'Dir::State::status': join(root, 'status'),
      'APT::Architecture': architecture,
      'APT::Architectures': architecture,
    }).map(([key, value]) => `${key} "${value}";\n`)
    writeFileSync(join(root, 'apt.conf'), `${config.join('')}APT::Sandbox::User "root";\n`)
    const apt = (program: string, ...args: readonly string[]): string =>
      execFileSync(program, args, {
        env: { ...process.env, APT_CONFIG: join(root, 'apt.conf') },
        stdio: 'pipe',
      }).toString()
    apt('apt-get', 'update', '--error-on=any')
    return apt('apt-cache', 'madison', 'cluster').match(/\d+\.\d+\.\d+(?= \|)/g) ?? []
  }

  it('keeps all versions and architectures, and apt accepts its signature', async () => {
    await publish('all', '1.0.0', 'amd64')
    await publish('all', '1.0.0', 'arm64')
    const { sources } = await publish('all', '1.1.0', 'amd64')
    expect([versionsFor('amd64', sources), versionsFor('arm64', sources)]).toEqual([['1.1.0', '1.0.0'], ['1.0.0']])
  })

  it('remembers its URL, and says when a version is replaced by other contents', async () => {
    await publish('url', '1.0.0', 'amd64', 'https://apt.example.com/cluster')
    expect(await publish('url', '1.0.0', 'amd64')).toMatchObject({ hasReplaced: false })
    const { sources, hasReplaced } = await publish('url', '1.0.0', 'amd64', undefined, 'changed')
    expect(hasReplaced).toBe(true)
    expect(readFileSync(sources, 'utf8')).toContain('URIs: https://apt.example.com/cluster\n')
    await expect(publish('url', '1.0.0', 'amd64', 'apt.example.com')).rejects.toThrow('is not a URL')
  })

  const hasGpg = ['gpg', 'gpgv', 'gpg-agent'].every((program) => spawnSync(program, ['--version']).status === 0)
  it.skipIf(!hasGpg)('is signed for 30 days by the release, which renews only its own signature', async () => {
    const { sources } = await publish('release', '1.0.0', 'amd64')
    const key = await encryptKey({
      privateKey: await keyNamed('b'),
      passphrase: 'right',
      config: { s2kIterationCountByte: 1 },
    })
    const env = { ...process.env, APT_SIGNING_KEY: key.armor(), APT_PASSPHRASE: 'right' }
    const script = join(import.meta.dirname, '../../release/scripts/sign-apt.sh')
    const sign = (mode: string) => execFileSync(script, [mode, join(folder, 'release')], { env, stdio: 'pipe' })
    expect(() => sign('renew')).toThrow('signed by another key')
    sign('new')
    sign('renew')
    expect(versionsFor('amd64', sources)).toEqual(['1.0.0'])
    const signed = readFileSync(join(folder, 'release/dists/stable/InRelease'), 'utf8')
    const [from = 0, ...until] = (signed.match(/(?<=^(Date|Valid-Until): ).*/gm) ?? []).map(Date.parse)
    expect(until.map((ms) => Math.round((ms - from) / 86_400_000))).toEqual([30])
  })

  it('takes another key only after its keyring is deleted', async () => {
    await publish('key', '1.0.0', 'amd64')
    const open = async () => openAptRepository(join(folder, 'key'), await keyNamed('b'))
    await expect(open()).rejects.toThrow('its machines would refuse')
    rmSync(join(folder, 'key/cluster.gpg'))
    const { sources } = await addToAptRepository(await open(), join(folder, 'debs/cluster_1.0.0_amd64.deb'), new Date())
    expect(versionsFor('amd64', sources)).toEqual(['1.0.0'])
  })
})

/**
 * A signed apt repository as a folder of static files. Packages accumulate in `pool`; everything else is derived from
 * them each time. Format: https://wiki.debian.org/DebianRepository/Format
 */
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { ensureDirectory, writeFileAtomicSync } from '@cluster/fs'
import { createCleartextMessage, type PrivateKey, readKey, sign } from 'openpgp'
import { npmArchitectures } from './elf.ts'
import { PackageError } from './errors.ts'
import { runProgram } from './run-program.ts'

const suite = 'stable'
const keyringName = 'cluster.gpg'
const sourcesName = 'cluster.sources'

export type AptRepository = {
  readonly folder: string
  /** The address under which machines reach the folder. */
  readonly url: string
  readonly key: PrivateKey
}

/**
 * Checks that packages can be added to the folder, without writing anything.
 *
 * @param url default: the one given last time, or else the folder as a `file:` URL
 * @throws PackageError `package/bad-key` if the folder is signed by another key, `package/bad-url`
 */
export async function openAptRepository(folder: string, key: PrivateKey, url?: string): Promise<AptRepository> {
  if (url !== undefined && !(/^[a-z+]+:\/\S+$/.test(url) && URL.canParse(url))) {
    throw new PackageError('package/bad-url', `${url} is not a URL`, {
      hint: 'write one such as https://apt.example.com/cluster',
    })
  }
  const [keyring, sources] = [join(folder, keyringName), join(folder, sourcesName)]
  const trusted = existsSync(keyring) ? await readKey({ binaryKey: readFileSync(keyring) }) : key
  if (trusted.getFingerprint() !== key.getFingerprint()) {
    throw new PackageError(
      'package/bad-key',
      `${folder} is signed by the key ${trusted.getFingerprint()}, and its machines would refuse ${key.getFingerprint()}`,
      { hint: `name that key with --signing-key; or delete ${keyring}, and give each machine the new ${sourcesName}` },
    )
  }
  const previous = existsSync(sources) ? /^URIs: (.+)$/m.exec(readFileSync(sources, 'utf8'))?.[1] : undefined
  return { folder, key, url: url ?? previous ?? pathToFileURL(folder).href }
}

/**
 * Adds a package, and signs the repository. The signed file is written last, so apt never believes a half-written one.
 *
 * @param now the date of the release; apt ignores a release that is older than the one it has
 * @returns the file for /etc/apt/sources.list.d, and whether another package of that version was replaced
 */
export async function addToAptRepository(
  { folder, url, key }: AptRepository,
  deb: string,
  now: Date,
): Promise<{ readonly sources: string; readonly hasReplaced: boolean }> {
  const write = (path: string, content: Uint8Array | string): void => {
    ensureDirectory(dirname(join(folder, path)), 0o755)
    writeFileAtomicSync(join(folder, path), content, { mode: 0o644 })
  }
  const [content, pooled] = [readFileSync(deb), `pool/${basename(deb)}`]
  const hasReplaced = existsSync(join(folder, pooled)) && !readFileSync(join(folder, pooled)).equals(content)
  write(pooled, content)

  const names = readdirSync(join(folder, 'pool')).filter((name) => name.endsWith('.deb'))
  const stanzas = names.sort().map((name) => renderStanza(folder, `pool/${name}`))
  // An architecture without packages gets an empty index, or apt would complain on such a machine.
  const architectures = Object.keys(npmArchitectures)
  const checksums = architectures.map((architecture) => {
    const path = `main/binary-${architecture}/Packages`
    const index = stanzas.filter((stanza) => stanza.includes(`\nArchitecture: ${architecture}\n`)).join('\n')
    write(`dists/${suite}/${path}`, index)
    return ` ${sha256(index)} ${Buffer.byteLength(index)} ${path}`
  })
  const release = `Origin: cluster
Label: cluster
Suite: ${suite}
Codename: ${suite}
Date: ${now.toUTCString()}
Architectures: ${architectures.join(' ')}
Components: main
SHA256:
${checksums.join('\n')}
`
  write(keyringName, key.toPublic().write())
  write(sourcesName, renderSources(url, key.toPublic().armor()))
  const message = await createCleartextMessage({ text: release })
  write(`dists/${suite}/InRelease`, await sign({ message, signingKeys: key }))
  return { sources: join(folder, sourcesName), hasReplaced }
}

function renderStanza(folder: string, path: string): string {
  const content = readFileSync(join(folder, path))
  const control = runProgram('dpkg-deb', ['--field', join(folder, path)])
  return `${control}Filename: ${path}\nSize: ${content.length}\nSHA256: ${sha256(content)}\n`
}

/** The format of sources.list(5) with the key inside, so that it is trusted for this repository only. */
const renderSources = (url: string, publicKey: string): string => `Types: deb
URIs: ${url}
Suites: ${suite}
Components: main
Signed-By:
${publicKey
  .trim()
  .split('\n')
  .map((line) => ` ${line || '.'}\n`)
  .join('')}`

const sha256 = (content: Buffer | string): string => createHash('sha256').update(content).digest('hex')

/** The CAs of a cluster, numbered by generation. There is one, or two during a rotation. */
import { randomBytes } from 'node:crypto'
import {
  type Authority,
  authorityFromCertificate,
  type Certificate,
  createAuthority,
  createKey,
  readCertificate,
  readKey,
  renderKey,
} from '@cluster/pki'
import type { StorageDirectory } from './storage.ts'
import { signTrustBundle } from './trust-bundle.ts'

export type CaGenerations = {
  /** The file names that this state was read from. While they are unchanged, it is not read again. */
  readonly stamp: string
  /** The generation number of the oldest CA. */
  readonly oldest: number
  readonly all: readonly Authority[]
  readonly certificates: readonly Certificate[]
  /** The CA that issues certificates now. */
  readonly signer: Authority
  /** The new CA during a rotation. */
  readonly next: Authority | undefined
  readonly trustBundle: string | undefined
}

/** Reads the current CA and, during a rotation, the other one. @throws `pki/not-found`, `pki/unsafe-mode` */
export async function readCaGenerations(root: StorageDirectory, cached?: CaGenerations): Promise<CaGenerations> {
  const names = (await root.list()).filter((name) => /\.(crt|signs)$/.test(name))
  const stamp = names.join()
  if (cached?.stamp === stamp) return cached
  const read = async (name: string): Promise<Authority> =>
    authorityFromCertificate(
      readCertificate(await root.read(`${name}.crt`)),
      await readKey(await root.read(`${name}.key`, 'secret')),
    )
  const [oldest = 1, following] = parseCaGenerationNumbers(names)
  const first = await read(fileNameOf(oldest))
  const next = following === undefined ? undefined : await read(fileNameOf(following))
  const all = next === undefined ? [first] : [first, next]
  const certificates = all.map(({ certificate }) => certificate)
  const signer = next !== undefined && names.includes(`${fileNameOf(oldest + 1)}.signs`) ? next : first
  const trustBundle = oldest === 1 && next === undefined ? undefined : signTrustBundle(certificates, first.key)
  return { stamp, oldest, all, certificates, signer, next, trustBundle }
}

/** Creates the key and certificate of the CA with this generation number. @throws `pki/exists` */
export async function createCaGeneration(root: StorageDirectory, generation: number): Promise<void> {
  const name = fileNameOf(generation)
  // The key is written first, because the CA exists as soon as its certificate does. A key left by a crash is reused.
  if (!(await root.list()).includes(`${name}.key`))
    await root.create(`${name}.key`, renderKey(await createKey()), 'secret')
  const key = await readKey(await root.read(`${name}.key`, 'secret'))
  const subject = `cluster ${randomBytes(4).toString('hex')}`
  await root.create(`${name}.crt`, (await createAuthority({ subject, key, pathLength: 0 })).certificate.pem)
}

/** The next step of a rotation: the new CA becomes the signer, or, if it is already, the old CA is removed. */
export async function advanceCaRotation(
  root: StorageDirectory,
  { oldest, signer, next }: CaGenerations,
): Promise<void> {
  if (next === undefined) return
  if (signer !== next) return await root.create(`${fileNameOf(oldest + 1)}.signs`, '')
  const old = fileNameOf(oldest)
  // Removing the certificate commits the rotation. The rest is clean-up.
  await root.remove(`${old}.crt`)
  await root.remove(`${old}.key`, `${old}.signs`, rotationWaitListFile)
}

/** The file that lists the machines which a CA rotation is waiting for. */
export const rotationWaitListFile = 'awaited'

const fileNameOf = (generation: number): string => (generation === 1 ? 'ca' : `ca-${generation}`)

export const parseCaGenerationNumbers = (names: readonly string[]): readonly number[] =>
  names
    .filter((name) => /^ca(-\d+)?\.crt$/.test(name))
    .map((name) => Number(/\d+/.exec(name) ?? 1))
    .sort((one, other) => one - other)

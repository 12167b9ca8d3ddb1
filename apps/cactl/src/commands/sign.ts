import { readFile } from 'node:fs/promises'
import type { FlagValues } from '@cluster/cli'
import {
  PkiError,
  type Profile,
  type ProfileName,
  profiles,
  readCfsslProfile,
  readRequest,
  signRequest,
} from '@cluster/pki'
import { alreadyExistsError, dayMs, lifetimeIn, nameIn } from '../arguments.ts'
import type { RunCommand } from '../context.ts'

/**
 * The default lifetime. It is longer than the profiles' own, because cactl does not renew certificates automatically.
 */
const yearMs = 365 * dayMs

export const sign: RunCommand = async ({ io, depot, passphrases, now }, { flags, args }) => {
  const name = nameIn(args)
  if ((await depot.list()).some((entry) => entry.name === name && entry.certificate !== undefined))
    throw alreadyExistsError('Certificate')
  const file = flags.text('csr')
  const request = file === '' ? await depot.readRequest(name) : readRequest(await readFile(file))
  // The subject of an external request is untrusted, so NAME replaces it.
  const subject = file === '' ? undefined : name
  const { profile, lifetimeMs } = await profileIn(flags)
  const authority = await passphrases.open('CA key', (passphrase) => depot.readAuthority(passphrase))
  const certificate = await signRequest(authority, request, {
    profile,
    subject,
    lifetimeMs: lifetimeIn(flags) ?? lifetimeMs,
    now: now(),
  })
  await depot.createCertificate(name, certificate)
  io.stdout.write(`Created ${name}/crt from ${name}/csr signed by ca/key\n`)
  // Show the names from an external request: with an extra name, its sender could impersonate another server.
  const names = certificate.extensions.subjectAltName.map(({ value }) => value)
  if (file !== '' && names.length > 0) io.stdout.write(`It is for ${names.join(', ')}\n`)
  return 0
}

async function profileIn(
  flags: FlagValues,
): Promise<{ readonly profile: ProfileName | Profile; readonly lifetimeMs?: number }> {
  const [name, config] = [flags.text('profile'), flags.text('config')]
  if (config !== '')
    return { profile: readCfsslProfile(await readFile(config, 'utf8'), name === '' ? undefined : name) }
  const chosen = name === '' ? 'peer' : name
  if (isProfile(chosen)) return { profile: chosen, lifetimeMs: yearMs }
  throw new PkiError('pki/not-allowed', `there is no profile ${chosen}`, {
    hint: `choose one of ${Object.keys(profiles).join(', ')}`,
  })
}

const isProfile = (name: string): name is ProfileName => Object.hasOwn(profiles, name)

import { readFile } from 'node:fs/promises'
import { type FlagValues, stringFlag } from '@cluster/cli'
import { PkiError, type Profile, type ProfileName, readCsr, signCsr } from '@cluster/pki'
import { profiles, readCfsslProfile, readPkiFile } from '@cluster/pki/internal'
import { alreadyExistsError, dayMs, lifetimeFlags, lifetimeFromFlags, nameArgument } from '../arguments.ts'
import { defineCactlCommand } from '../context.ts'

/** The default lifetime. It is longer than the profiles' own, because cactl has no automatic certificate renewal. */
const yearMs = 365 * dayMs

const signFlags = {
  profile: stringFlag({
    placeholder: 'PROFILE',
    help: 'peer, server, client, member, agent or operator; with --config one of its profiles',
  }),
  csr: stringFlag({ placeholder: 'FILE', help: 'Sign this request' }),
  config: stringFlag({ placeholder: 'FILE', help: 'Take the profile from a configuration of cfssl' }),
  ...lifetimeFlags,
}

export const signCommand = defineCactlCommand({
  usage: '[--profile PROFILE] NAME',
  description:
    'Issues the certificate that was requested with new-cert, valid for a year. Members of a store need the profile peer, which is for servers and clients.',
  examples: [
    { line: 'cactl sign core-01', about: 'for a member of a store' },
    { line: 'cactl sign --profile client --days 30 ann', about: 'for a person' },
    { line: 'cactl sign --csr web.csr web', about: 'a request that OpenSSL made' },
  ],
  flags: signFlags,
  argsMax: 1,
  async run({ io, depot, passphrases, now }, invocation) {
    const { flags, args } = invocation
    const name = nameArgument(args)
    if ((await depot.list()).some((entry) => entry.name === name && entry.certificate !== undefined))
      throw alreadyExistsError('Certificate')
    const file = flags.csr
    const request = file === '' ? await depot.readRequest(name) : await readPkiFile(file, readCsr)
    // The subject of a CSR from a file is untrusted, so the NAME argument replaces it.
    const subject = file === '' ? undefined : name
    const { profile, lifetimeMs } = await profileIn(flags)
    const authority = await passphrases.open('CA key', (passphrase) => depot.readAuthority(passphrase))
    const certificate = await signCsr(authority, request, {
      profile,
      subject,
      lifetimeMs: lifetimeFromFlags(invocation) ?? lifetimeMs,
      now: now(),
    })
    await depot.createCertificate(name, certificate)
    io.stdout.write(`Created ${name}/crt from ${name}/csr signed by ca/key\n`)
    // Show the subjectAltNames of an external CSR: an extra name could let its sender impersonate a server.
    const names = certificate.extensions.subjectAltName.map(({ value }) => value)
    if (file !== '' && names.length > 0) io.stdout.write(`It is for ${names.join(', ')}\n`)
    return 0
  },
})

async function profileIn(
  flags: FlagValues<typeof signFlags>,
): Promise<{ readonly profile: ProfileName | Profile; readonly lifetimeMs?: number }> {
  const [name, config] = [flags.profile, flags.config]
  if (config !== '')
    return { profile: readCfsslProfile(await readFile(config, 'utf8'), name === '' ? undefined : name) }
  const chosen = name === '' ? 'peer' : name
  if (isProfile(chosen)) return { profile: chosen, lifetimeMs: yearMs }
  throw new PkiError('pki/not-allowed', `there is no profile ${chosen}`, {
    hint: `choose one of ${Object.keys(profiles).join(', ')}`,
  })
}

const isProfile = (name: string): name is ProfileName => Object.hasOwn(profiles, name)

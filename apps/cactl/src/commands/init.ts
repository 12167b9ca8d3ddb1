import { listFlag, stringFlag } from '@cluster/cli'
import { type Authority, createAuthority, type NameConstraints, PkiError, readKey } from '@cluster/pki'
import { authorityFromCertificate, readCertificates, readPkiFile } from '@cluster/pki/internal'
import {
  alreadyExistsError,
  keyFlags,
  keyTypeFromFlags,
  lifetimeFlags,
  lifetimeFromFlags,
  newCaCommonName,
  subjectFlags,
  subjectFromFlags,
} from '../arguments.ts'
import { type CactlContext, defineCactlCommand } from '../context.ts'

export const initCommand = defineCactlCommand({
  usage: '[--cert FILE --key FILE]',
  description:
    'Makes a root certificate and its key. With --cert and --key it takes over one that OpenSSL or cfssl made.',
  examples: [
    { line: 'cactl init --organization example', about: 'an authority for ten years' },
    { line: 'cactl init --permit example.org,10.0.0.0/8', about: 'one that can only sign for these names' },
    { line: 'cactl init --cert ca.pem --key ca-key.pem', about: 'take over an authority' },
  ],
  flags: {
    cert: stringFlag({
      placeholder: 'FILE',
      help: 'Take over this certificate; the file also holds its issuers, up to the root',
    }),
    key: stringFlag({ placeholder: 'FILE', help: 'Take over this private key' }),
    ...subjectFlags,
    permit: listFlag({ placeholder: 'NAME,...', help: 'Sign only for these domains and address ranges' }),
    ...keyFlags,
    ...lifetimeFlags,
  },
  argsMax: 0,
  async run(context, invocation) {
    const { io, depot, passphrases, now } = context
    if (await depot.hasAuthority()) throw alreadyExistsError('CA')
    const { flags } = invocation
    const { cert, key, permit: permitted } = flags
    const created = now()
    const authority =
      cert !== '' || key !== ''
        ? await takeOver(context, cert, key)
        : await createAuthority({
            subject: subjectFromFlags(flags, newCaCommonName(created)),
            keyType: keyTypeFromFlags(invocation),
            lifetimeMs: lifetimeFromFlags(invocation),
            nameConstraints: permitted.length === 0 ? undefined : onlyFor(permitted),
            now: created,
          })
    await depot.createAuthority(authority, await passphrases.choose())
    io.stdout.write('Created ca/key\nCreated ca/crt\n')
    return 0
  },
})

async function takeOver({ passphrases }: CactlContext, cert: string, key: string): Promise<Authority> {
  if (cert === '' || key === '')
    throw new PkiError('pki/not-found', `--${cert === '' ? 'cert' : 'key'} is missing`, {
      hint: 'an authority is a certificate and its private key: give both',
    })
  const [certificate, ...above] = await readPkiFile(cert, readCertificates)
  if (certificate?.extensions.basicConstraints === undefined)
    throw new PkiError('pki/not-allowed', `${cert} is not the certificate of an authority`)
  const opened = await readPkiFile(key, (pem) => passphrases.open(key, async (passphrase) => readKey(pem, passphrase)))
  return authorityFromCertificate(certificate, opened, [certificate, ...above])
}

/**
 * Name constraints that permit only these names. X.509 leaves a name type (DNS or IP) unrestricted if it has no
 * permitted entry, so this excludes all names of such a type.
 */
function onlyFor(permitted: readonly string[]): NameConstraints {
  const ranges = permitted.filter((limit) => limit.includes('/'))
  const allAddresses = ['0.0.0.0/0', '::/0']
  const allDomains = ['']
  return {
    permitted,
    excluded: [...(ranges.length === 0 ? allAddresses : []), ...(ranges.length === permitted.length ? allDomains : [])],
  }
}

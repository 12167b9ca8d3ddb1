import { readFile } from 'node:fs/promises'
import {
  type Authority,
  authorityOf,
  createAuthority,
  type NameConstraints,
  PkiError,
  readCertificates,
  readKey,
} from '@cluster/pki'
import { alreadyExistsError, authorityName, keyTypeIn, lifetimeIn, listIn, subjectIn } from '../arguments.ts'
import type { Context, RunCommand } from '../context.ts'

export const init: RunCommand = async (context, { flags }) => {
  const { io, depot, passphrases, now } = context
  if (await depot.hasAuthority()) throw alreadyExistsError('CA')
  const permitted = listIn(flags, 'permit')
  const [cert, key] = [flags.text('cert'), flags.text('key')]
  const created = now()
  const authority =
    cert !== '' || key !== ''
      ? await takeOver(context, cert, key)
      : await createAuthority({
          subject: subjectIn(flags, authorityName(created)),
          keyType: keyTypeIn(flags),
          lifetimeMs: lifetimeIn(flags),
          nameConstraints: permitted.length === 0 ? undefined : onlyFor(permitted),
          now: created,
        })
  await depot.createAuthority(authority, await passphrases.choose())
  io.stdout.write('Created ca/key\nCreated ca/crt\n')
  return 0
}

async function takeOver({ passphrases }: Context, cert: string, key: string): Promise<Authority> {
  if (cert === '' || key === '')
    throw new PkiError('pki/not-found', `--${cert === '' ? 'cert' : 'key'} is missing`, {
      hint: 'an authority is a certificate and its private key: give both',
    })
  const [certificate, ...above] = readCertificates(await readFile(cert))
  if (certificate?.extensions.basicConstraints === undefined)
    throw new PkiError('pki/not-allowed', `${cert} is not the certificate of an authority`)
  const pem = await readFile(key)
  const opened = await passphrases.open(key, async (passphrase) => readKey(pem, passphrase))
  return authorityOf(certificate, opened, [certificate, ...above])
}

/**
 * Name constraints that permit only these names. A name type without a permitted entry is unrestricted, so it is
 * excluded completely.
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

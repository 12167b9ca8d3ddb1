import { printJson, renderTable } from '@cluster/cli'
import type { Certificate } from '@cluster/pki'
import { describeKey, readCertificateRole, renderName } from '@cluster/pki/internal'
import { escapeInvisibleChars } from '@cluster/prelude'
import { nameArgument, reportFormatFlag } from '../arguments.ts'
import { defineCactlCommand } from '../context.ts'
import { resolveCertificateChain } from '../named-certificate.ts'

export const inspectCommand = defineCactlCommand({
  usage: 'NAME|FILE|URL',
  description:
    'Shows the subject, purpose and validity of a certificate. Takes a name from the depot, any file, or the address of a server.',
  examples: [{ line: 'cactl inspect /etc/kvd/server.crt', about: 'any certificate' }],
  flags: { output: reportFormatFlag },
  argsMax: 1,
  run: async (context, { flags, args }) => {
    const [certificate] = await resolveCertificateChain(context, nameArgument(args))
    const facts = factsOf(certificate)
    if (flags.output === 'json') printJson(context.io, facts)
    else context.io.stdout.write(renderTable(Object.entries(facts).flatMap(([fact, value]) => rowOf(fact, value))))
    return 0
  },
})

const factsOf = (certificate: Certificate) => {
  const { subject, issuer, serial, notBefore, notAfter, publicKey, fingerprint, extensions } = certificate
  const role = readCertificateRole(certificate)
  return {
    subject: renderName(subject),
    issuer: renderName(issuer),
    names: extensions.subjectAltName.map(({ value }) => value),
    purposes: extensions.basicConstraints === undefined ? (extensions.extKeyUsage ?? []) : ['authority'],
    role: role && `${role.role} ${role.holder}`,
    from: notBefore.toISOString(),
    until: notAfter.toISOString(),
    key: describeKey(publicKey),
    serial,
    fingerprint,
  }
}

function rowOf(fact: string, value: string | readonly string[] | undefined): readonly (readonly string[])[] {
  // The certificate is untrusted input, so escape control characters before printing.
  const text = escapeInvisibleChars(typeof value === 'string' ? value : (value?.join(', ') ?? ''))
  return text === '' ? [] : [[fact, text]]
}

import { printJson, renderTable } from '@cluster/cli'
import { type Certificate, describeKey, renderName, roleOf } from '@cluster/pki'
import { visibleText } from '@cluster/prelude'
import { nameIn } from '../arguments.ts'
import type { RunCommand } from '../context.ts'
import { resolveCertificateChain } from '../named-certificate.ts'

export const inspect: RunCommand = async (context, { flags, args }) => {
  const [certificate] = await resolveCertificateChain(context, nameIn(args))
  const facts = factsOf(certificate)
  if (flags.text('output') === 'json') printJson(context.io, facts)
  else context.io.stdout.write(renderTable(Object.entries(facts).flatMap(([fact, value]) => rowOf(fact, value))))
  return 0
}

const factsOf = (certificate: Certificate) => {
  const { subject, issuer, serial, notBefore, notAfter, publicKey, fingerprint, extensions } = certificate
  const role = roleOf(certificate)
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
  const text = visibleText(typeof value === 'string' ? value : (value?.join(', ') ?? ''))
  return text === '' ? [] : [[fact, text]]
}

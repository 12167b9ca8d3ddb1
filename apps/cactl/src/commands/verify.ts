import { readFile } from 'node:fs/promises'
import { printJson } from '@cluster/cli'
import { hostOf } from '@cluster/http'
import { check, type Purpose, readCertificates } from '@cluster/pki'
import { nameIn } from '../arguments.ts'
import type { RunCommand } from '../context.ts'
import { isServer, resolveCertificateChain } from '../named-certificate.ts'

export const verify: RunCommand = async (context, { flags, args }) => {
  const { io, depot, now } = context
  const word = nameIn(args)
  const [certificate, ...intermediates] = await resolveCertificateChain(context, word)
  const [file, name, purpose] = [flags.text('ca'), flags.text('name'), flags.text('purpose')]
  const findings = check(certificate, {
    authorities: file === '' ? await depot.readTrusted() : readCertificates(await readFile(file)),
    intermediates,
    name: name !== '' ? name : isServer(word) ? hostOf(word) : undefined,
    purpose: isPurpose(purpose) ? purpose : isServer(word) ? 'server' : undefined,
    revocationLists: file === '' ? await depot.readRevocationLists() : undefined,
    now: now(),
  })
  const isRefused = findings.some(({ severity }) => severity === 'error')
  if (flags.text('output') === 'json') printJson(io, findings)
  else if (findings.length === 0) io.stdout.write(`${word}: OK\n`)
  else for (const { severity, message, hint } of findings) io.stdout.write(`${severity}: ${message}\n  -> ${hint}\n`)
  return isRefused ? 1 : 0
}

const isPurpose = (text: string): text is Purpose => text === 'server' || text === 'client'

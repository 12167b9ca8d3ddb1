import { choiceFlag, printJson, stringFlag } from '@cluster/cli'
import { urlHostname } from '@cluster/http'
import { check } from '@cluster/pki'
import { readCertificates, readPkiFile } from '@cluster/pki/internal'
import { nameArgument, reportFormatFlag } from '../arguments.ts'
import { defineCactlCommand } from '../context.ts'
import { isServerUrl, resolveCertificateChain } from '../named-certificate.ts'

export const verifyCommand = defineCactlCommand({
  usage: '[--name NAME] [--purpose server|client] NAME|FILE|URL',
  description: 'Lists every problem of a certificate, with its remedy. Exits with 1 if it must be refused.',
  examples: [
    { line: 'cactl verify https://10.0.0.1:2379', about: 'why clients refuse a running server' },
    { line: 'cactl verify --purpose server --name 10.0.0.1 core-01', about: 'whether they will accept a new one' },
  ],
  flags: {
    name: stringFlag({ placeholder: 'NAME', help: 'The name or address that clients dial' }),
    purpose: choiceFlag({
      choices: ['server', 'client'],
      default: undefined,
      placeholder: 'VALUE',
      help: 'What it is used for: server or client',
    }),
    ca: stringFlag({ placeholder: 'FILE', help: 'Trust these authorities, not that of the depot' }),
    output: reportFormatFlag,
  },
  argsMax: 1,
  async run(context, { flags, args }) {
    const { io, depot, now } = context
    const word = nameArgument(args)
    const [certificate, ...intermediates] = await resolveCertificateChain(context, word)
    const [file, name, purpose] = [flags.ca, flags.name, flags.purpose]
    const findings = check(certificate, {
      authorities: file === '' ? await depot.readTrusted() : await readPkiFile(file, readCertificates),
      intermediates,
      name: name !== '' ? name : isServerUrl(word) ? urlHostname(word) : undefined,
      purpose: purpose ?? (isServerUrl(word) ? 'server' : undefined),
      revocationLists: file === '' ? await depot.readRevocationLists() : undefined,
      now: now(),
    })
    const isRefused = findings.some(({ severity }) => severity === 'error')
    if (flags.output === 'json') printJson(io, findings)
    else if (findings.length === 0) io.stdout.write(`${word}: OK\n`)
    else for (const { severity, message, hint } of findings) io.stdout.write(`${severity}: ${message}\n  -> ${hint}\n`)
    return isRefused ? 1 : 0
  },
})

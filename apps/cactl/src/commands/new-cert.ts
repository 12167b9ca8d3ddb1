import { readFile } from 'node:fs/promises'
import { listFlag, stringFlag } from '@cluster/cli'
import { createCsr, createKey } from '@cluster/pki'
import { readCfsslRequest } from '@cluster/pki/internal'
import {
  alreadyExistsError,
  keyFlags,
  keyTypeFromFlags,
  nameArgument,
  subjectFlags,
  subjectFromFlags,
} from '../arguments.ts'
import { defineCactlCommand } from '../context.ts'

export const newCertCommand = defineCactlCommand({
  usage: '[--ip ADDRESS] [--domain NAME] NAME',
  description:
    'Makes a private key and a request for a certificate. Clients can dial the machine by the addresses and domains that you give.',
  examples: [
    {
      line: 'cactl new-cert --ip 10.0.0.1 --domain core-01.example.org core-01',
      about: 'for a machine with two names',
    },
    { line: 'cactl new-cert --csr-json csr.json core-01', about: 'from a request file of cfssl' },
  ],
  flags: {
    ip: listFlag({ placeholder: 'ADDRESS', help: 'IP address of the machine; 127.0.0.1 if you give no name at all' }),
    domain: listFlag({ placeholder: 'NAME', help: 'DNS name of the machine' }),
    ...subjectFlags,
    csrJson: stringFlag({ placeholder: 'FILE', help: 'Take names and kind of key from a request file of cfssl' }),
    ...keyFlags,
  },
  argsMax: 1,
  async run({ io, depot, passphrases }, invocation) {
    const { flags, args } = invocation
    const name = nameArgument(args)
    // The name of a revoked host can be used again.
    if ((await depot.list()).some((entry) => entry.name === name && entry.revocation === undefined))
      throw alreadyExistsError('Certificate request')
    const file = flags.csrJson
    const asked = file === '' ? undefined : readCfsslRequest(await readFile(file, 'utf8'))
    const given = [...flags.ip, ...flags.domain, ...(asked?.names ?? [])]
    const key = await createKey(asked?.keyType ?? keyTypeFromFlags(invocation))
    const request = await createCsr({
      subject: asked?.subject ?? subjectFromFlags(flags, name),
      key,
      names: given.length > 0 ? given : ['127.0.0.1'],
    })
    await depot.createRequest(name, request, key, await passphrases.choose())
    io.stdout.write(`Created ${name}/key\nCreated ${name}/csr\n`)
    return 0
  },
})

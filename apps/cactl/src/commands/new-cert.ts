import { readFile } from 'node:fs/promises'
import { createKey, createRequest, readCfsslRequest } from '@cluster/pki'
import { alreadyExistsError, keyTypeIn, listIn, nameIn, subjectIn } from '../arguments.ts'
import type { RunCommand } from '../context.ts'

export const newCert: RunCommand = async ({ io, depot, passphrases }, { flags, args }) => {
  const name = nameIn(args)
  // The name of a revoked host can be used again.
  if ((await depot.list()).some((entry) => entry.name === name && entry.revocation === undefined))
    throw alreadyExistsError('Certificate request')
  const file = flags.text('csr-json')
  const asked = file === '' ? undefined : readCfsslRequest(await readFile(file, 'utf8'))
  const given = [...listIn(flags, 'ip'), ...listIn(flags, 'domain'), ...(asked?.names ?? [])]
  const key = await createKey(asked?.keyType ?? keyTypeIn(flags))
  const request = await createRequest({
    subject: asked?.subject ?? subjectIn(flags, name),
    key,
    names: given.length > 0 ? given : ['127.0.0.1'],
  })
  await depot.createRequest(name, request, key, await passphrases.choose())
  io.stdout.write(`Created ${name}/key\nCreated ${name}/csr\n`)
  return 0
}

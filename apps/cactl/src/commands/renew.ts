import { renewCertificate } from '@cluster/pki'
import { lifetimeIn, nameIn } from '../arguments.ts'
import type { RunCommand } from '../context.ts'

export const renew: RunCommand = async ({ io, depot, passphrases, now }, { flags, args }) => {
  const name = nameIn(args)
  const current = await depot.readCertificate(name)
  const authority = await passphrases.open('CA key', (passphrase) => depot.readAuthority(passphrase))
  const renewed = await renewCertificate(authority, current, { lifetimeMs: lifetimeIn(flags), now: now() })
  await depot.replaceCertificate(name, renewed)
  io.stdout.write(`Renewed ${name}/crt: valid until ${renewed.notAfter.toISOString()}\n`)
  return 0
}

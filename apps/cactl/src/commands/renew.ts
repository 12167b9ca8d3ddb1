import { renewCertificate } from '@cluster/pki'
import { lifetimeFlags, lifetimeFromFlags, nameArgument } from '../arguments.ts'
import { defineCactlCommand } from '../context.ts'

export const renewCommand = defineCactlCommand({
  usage: 'NAME',
  description:
    'Replaces a certificate by one with the same names and purpose that expires later. The old one stays valid until it expires.',
  examples: [{ line: 'cactl renew core-01', about: 'for as long as the last time' }],
  flags: lifetimeFlags,
  argsMax: 1,
  async run({ io, depot, passphrases, now }, invocation) {
    const name = nameArgument(invocation.args)
    const current = await depot.readCertificate(name)
    const authority = await passphrases.open('CA key', (passphrase) => depot.readAuthority(passphrase))
    const renewed = await renewCertificate(authority, current, {
      lifetimeMs: lifetimeFromFlags(invocation),
      now: now(),
    })
    await depot.replaceCertificate(name, renewed)
    io.stdout.write(`Renewed ${name}/crt: valid until ${renewed.notAfter.toISOString()}\n`)
    return 0
  },
})

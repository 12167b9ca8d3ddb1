import { confirm, confirmationFlags } from '@cluster/cli'
import { joinPem } from '@cluster/pki/internal'
import { listedChoiceFlag, nameArgument } from '../arguments.ts'
import { defineCactlCommand } from '../context.ts'

const reasons = ['unspecified', 'keyCompromise', 'superseded', 'cessationOfOperation', 'affiliationChanged'] as const

export const revokeCommand = defineCactlCommand({
  usage: '[--reason REASON] NAME',
  description:
    'Revokes every certificate that NAME ever got, and regenerates the revocation list. Copy that list to your servers.',
  examples: [{ line: 'cactl revoke --reason keyCompromise core-01', about: 'after a machine was stolen' }],
  flags: {
    ...confirmationFlags,
    reason: listedChoiceFlag('Why', reasons, 'unspecified'),
  },
  argsMax: 1,
  async run({ io, depot, passphrases, now }, { flags, args }) {
    const name = nameArgument(args)
    // An unknown name fails before the question, and in a dry run too.
    await depot.readSerials(name)
    const effects = [`Revokes every certificate of ${name}. That cannot be undone.`]
    const ended = await confirm({ io }, flags, { effects, question: 'Revoke?' })
    if (ended !== undefined) return ended
    await passphrases.open('CA key', async (passphrase) => {
      // Verify the passphrase first, or the CA's journal could record a revocation for which no CRL can be signed.
      await depot.readAuthority(passphrase)
      const { length } = await depot.revoke(name, flags.reason, now())
      io.stdout.write(`Revoked ${length === 1 ? '1 certificate' : `${length} certificates`} of ${name}\n`)
      await depot.publishRevocationLists(passphrase, now())
    })
    io.stdout.write('Copy ca.crl from the depot to your servers: until then they accept the certificate.\n')
    return 0
  },
})

export const crlCommand = defineCactlCommand({
  description: 'Regenerates the revocation list and prints it. A list is valid for a week: run this each day.',
  examples: [{ line: 'cactl crl > /etc/kvd/ca.crl', about: 'for servers' }],
  argsMax: 0,
  run: async ({ io, depot, passphrases, now }) => {
    const lists = await passphrases.open('CA key', (passphrase) => depot.publishRevocationLists(passphrase, now()))
    io.stdout.write(joinPem(lists))
    return 0
  },
})

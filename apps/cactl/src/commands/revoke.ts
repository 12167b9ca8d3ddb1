import { isRevocationReason } from '@cluster/pki'
import { nameIn } from '../arguments.ts'
import type { RunCommand } from '../context.ts'

export const revoke: RunCommand = async ({ io, depot, passphrases, now }, { flags, args }) => {
  const name = nameIn(args)
  const reason = flags.text('reason')
  await passphrases.open('CA key', async (passphrase) => {
    // Verify the passphrase first. Otherwise the journal could record a revocation that cannot be published.
    await depot.readAuthority(passphrase)
    const { length } = await depot.revoke(name, isRevocationReason(reason) ? reason : 'unspecified', now())
    io.stdout.write(`Revoked ${length === 1 ? '1 certificate' : `${length} certificates`} of ${name}\n`)
    await depot.publishRevocationLists(passphrase, now())
  })
  io.stdout.write('Copy ca.crl from the depot to your servers: until then they let it in.\n')
  return 0
}

export const printRevocationList: RunCommand = async ({ io, depot, passphrases, now }) => {
  const lists = await passphrases.open('CA key', (passphrase) => depot.publishRevocationLists(passphrase, now()))
  io.stdout.write(lists.map(({ pem }) => pem).join(''))
  return 0
}

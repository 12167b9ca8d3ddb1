import { createAuthority } from '@cluster/pki'
import { authorityName } from '../arguments.ts'
import type { Context, RunCommand } from '../context.ts'

/** The instructions for the operator in each state. Following them in order keeps all machines connected. */
const next = {
  none: 'Begin with: cactl rotate-ca --step prepare\n',
  prepared:
    'Copy the output of "cactl chain" to every machine, as its trusted authorities.\nWhen all have it: cactl rotate-ca --step sign\n',
  signing: 'Copy the new certificates to their machines.\nWhen all have them: cactl rotate-ca --step finish\n',
} as const

export const rotateAuthority: RunCommand = async (context, { flags }) => {
  const { io, depot } = context
  await take(context, flags.text('step'))
  const rotation = await depot.readRotation()
  io.stdout.write(
    rotation === 'none' && flags.given('step')
      ? 'Copy the output of "cactl chain" to every machine again.\n'
      : next[rotation],
  )
  return 0
}

async function take({ io, depot, passphrases, now }: Context, step: string): Promise<void> {
  if (step === 'prepare') {
    const { subject } = await depot.readAuthorityCertificate()
    const owner = subject.flatMap(([kind, value]) => (kind === 'C' || kind === 'O' ? [[kind, value] as const] : []))
    const authority = await createAuthority({ subject: [...owner, ['CN', authorityName(now())]], now: now() })
    await passphrases.open('CA key', (passphrase) => depot.prepareRotation(authority, passphrase))
    io.stdout.write('Created ca.next/key\nCreated ca.next/crt\n')
  }
  if (step === 'sign') {
    const names = await passphrases.open('CA key', async (passphrase) => {
      const signed = await depot.reissueWithNextCa(passphrase, now())
      if ((await depot.readRevocationLists()) !== undefined) await depot.publishRevocationLists(passphrase, now())
      return signed
    })
    for (const name of names) io.stdout.write(`Created ${name}/crt signed by the new ca/key\n`)
  }
  if (step === 'finish') {
    await depot.endRotation()
    io.stdout.write('Removed the old authority\n')
  }
}

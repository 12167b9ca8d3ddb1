import { type Invocation, printJson } from '@cluster/cli'
import type { Certificate } from '@cluster/pki'
import type { DepotEntry } from '@cluster/pki/files'
import { dayMs, reportFormatFlag } from '../arguments.ts'
import { type Context, command } from '../context.ts'

type State = 'OK' | 'WARN' | 'EXPIRED' | 'REVOKED' | 'Unsigned'

const statusFlags = { output: reportFormatFlag }

export const status = command({
  description: 'Lists the authority and all certificates. Those with less than 60 days are marked.',
  examples: [{ line: 'cactl status', about: 'what to renew' }],
  flags: statusFlags,
  argsMax: 0,
  run: runStatus,
})

async function runStatus({ io, depot, now }: Context, { flags }: Invocation<typeof statusFlags>): Promise<number> {
  const entries = [{ name: 'CA', certificate: await depot.readAuthorityCertificate() }, ...(await depot.list())]
  const lines = entries.map((entry) => ({
    ...entry,
    state: stateOf(entry, now()),
    days: daysLeft(entry.certificate, now()),
  }))
  if (flags.output === 'json') {
    const json = lines.map(({ name, state, certificate }) => ({
      name,
      state,
      serial: certificate?.serial,
      expires: certificate?.notAfter,
    }))
    printJson(io, json)
    return 0
  }
  for (const { name, state, days } of lines) {
    const rest = state === 'OK' || state === 'WARN' ? ` (${days.toFixed(2)} days until expiration)` : ''
    io.stdout.write(`${name}: ${state}${rest}\n`)
  }
  return 0
}

function stateOf({ certificate, revocation }: DepotEntry, now: Date): State {
  if (certificate === undefined) return 'Unsigned'
  if (revocation !== undefined) return 'REVOKED'
  const days = daysLeft(certificate, now)
  return days < 0 ? 'EXPIRED' : days < 60 ? 'WARN' : 'OK'
}

const daysLeft = (certificate: Certificate | undefined, now: Date): number =>
  ((certificate?.notAfter.getTime() ?? 0) - now.getTime()) / dayMs

import { printJson } from '@cluster/cli'
import type { DepotEntry } from '@cluster/pki/internal'
import { dayMs, reportFormatFlag } from '../arguments.ts'
import { defineCactlCommand } from '../context.ts'

type State = 'OK' | 'WARN' | 'EXPIRED' | 'REVOKED' | 'Unsigned'

export const status = defineCactlCommand({
  description: 'Lists the authority and all certificates. Those with less than 60 days are marked.',
  examples: [{ line: 'cactl status', about: 'what to renew' }],
  flags: { output: reportFormatFlag },
  argsMax: 0,
  async run({ io, depot, now }, { flags }) {
    const entries = [{ name: 'CA', certificate: await depot.readAuthorityCertificate() }, ...(await depot.list())]
    const report = entries.map((entry) => {
      const { name, certificate } = entry
      return { name, state: stateOf(entry, now()), serial: certificate?.serial, expires: certificate?.notAfter }
    })
    if (flags.output === 'json') printJson(io, report)
    else
      for (const { name, state, expires } of report) {
        const isValid = state === 'OK' || state === 'WARN'
        const rest = isValid ? ` (${daysUntil(expires, now()).toFixed(2)} days until expiration)` : ''
        io.stdout.write(`${name}: ${state}${rest}\n`)
      }
    return 0
  },
})

function stateOf({ certificate, revocation }: DepotEntry, now: Date): State {
  if (certificate === undefined) return 'Unsigned'
  if (revocation !== undefined) return 'REVOKED'
  const days = daysUntil(certificate.notAfter, now)
  return days < 0 ? 'EXPIRED' : days < 60 ? 'WARN' : 'OK'
}

const daysUntil = (date: Date | undefined, now: Date): number => ((date?.getTime() ?? 0) - now.getTime()) / dayMs

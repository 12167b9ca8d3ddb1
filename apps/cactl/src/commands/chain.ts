import { nameIn } from '../arguments.ts'
import type { RunCommand } from '../context.ts'

export const chain: RunCommand = async ({ io, depot }, { args: [name] }) => {
  const trusted = await depot.readTrusted()
  const certificate = name === undefined ? undefined : await depot.readCertificate(name)
  // Printed only on a terminal, because some scripts treat any output on stderr as a failure.
  if (io.stderr.isTerminal)
    io.stderr.write(`Outputting ${name === undefined ? 'CA' : 'CA and Host'} certificate body:\n`)
  io.stdout.write([...trusted, ...(certificate === undefined ? [] : [certificate])].map(({ pem }) => pem).join(''))
  return 0
}

export const bundle: RunCommand = async ({ io, depot }, { args }) => {
  const certificate = await depot.readCertificate(nameIn(args))
  const intermediates = await depot.readIntermediates()
  io.stdout.write([certificate, ...intermediates].map(({ pem }) => pem).join(''))
  return 0
}

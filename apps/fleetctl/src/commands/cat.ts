/** `fleetctl cat`: prints the stored text of a unit, or of each unit that matches a pattern. */
import { exitCodes, type Invocation, outputFlag, printJson } from '@cluster/cli'
import { didYouMean, findUnits, parseUnitArguments, resolveUnits } from '@cluster/fleet-ops'
import { renderOptions } from '@cluster/unit-file'
import type { FleetContext } from '../context.ts'
import { unitCompletions } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { printFailure } from '../print/failure.ts'

const catFlags = { output: outputFlag }

export const command = fleetCommand({
  usage: 'UNIT',
  description: 'The cluster keeps sections and options in order, but no comments and no blank lines.',
  examples: [{ line: 'fleetctl cat hello.service', about: 'What was sent' }],
  flags: catFlags,
  completionsFrom: unitCompletions,
  quadlet: 'act',
  run,
})

async function run(context: FleetContext, { args, flags }: Invocation<typeof catFlags>): Promise<number> {
  const { io, fleet, signal } = context
  const [argument] = parseUnitArguments(args)
  if (argument === undefined || args.length > 1) {
    io.stderr.write('One unit file must be provided\n')
    return exitCodes.failed
  }
  try {
    const { units: named } = await resolveUnits(context, args, { templates: true })
    const names = named.map(({ name }) => name)
    const known = [...(await findUnits(fleet, names, signal)).values()]
    if (known.length === 0) {
      const meant = await didYouMean(context, argument)
      io.stderr.write(`Unit ${argument.name} not found\n${meant === undefined ? '' : `${meant}\n`}`)
      return exitCodes.failed
    }
    const units = known.map(({ name, options }) => ({ unit: name, text: renderOptions(options), options }))
    const [first] = units
    if (flags.output === 'json') printJson(io, units.length === 1 ? first : units)
    else if (units.length === 1) io.stdout.write(first?.text ?? '')
    else io.stdout.write(units.map(({ unit, text }) => `# ${unit}\n${text}`).join('\n'))
    return exitCodes.done
  } catch (error) {
    return printFailure(context, `Error retrieving Unit ${argument.name}: `, error)
  }
}

/** Claims: a step of an update costs a fraction of a second, and a global unit rolls with writes linear in the machines. */
import type { BenchContext } from '../bench.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'
import { countGlobalUpdate } from './global-unit.ts'
import { benchHealthChecks } from './health-checks.ts'
import { measureSteps } from './steps.ts'

export const rolloutBenchCases = ['step', 'global', 'checks'] as const

export type RolloutOptions = {
  readonly parts: readonly (typeof rolloutBenchCases)[number][]
  readonly rounds: number
  readonly machines: number
  readonly seconds: number
}

export async function benchRollout(
  { parts, rounds, machines, seconds }: RolloutOptions,
  context: BenchContext,
): Promise<string> {
  const reports: string[] = []
  if (parts.includes('step')) {
    const rows = Array.from(await measureSteps(rounds, context), ([what, all]) => [
      what,
      `${all.length}`,
      ...[median(all), Math.min(...all), Math.max(...all)].map((ms) => `${(ms / 1000).toFixed(2)} s`),
    ])
    reports.push(table(['time added to a step, on three fleetd', 'steps', 'median', 'least', 'most'], rows))
  }
  if (parts.includes('global')) {
    const rows: (readonly string[])[] = []
    for (const count of [Math.ceil(machines / 10), machines]) {
      const { writes, bytes } = await countGlobalUpdate(count)
      const row = [`${count}`, `${writes}`, (writes / count).toFixed(1), (bytes / count).toFixed(0)]
      context.say(row.join(' | '))
      rows.push(row)
    }
    reports.push(
      table(['machines of a global unit', 'writes for its update', 'per machine', 'bytes per machine'], rows),
    )
  }
  if (parts.includes('checks')) reports.push(await benchHealthChecks({ seconds }, context))
  return reports.join('\n\n')
}

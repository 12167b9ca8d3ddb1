/** Benchmarks the overlay in network namespaces: the throughput of each backend. */
import { fileURLToPath } from 'node:url'
import type { BenchContext } from '../bench.ts'
import { openTwoMachines } from './namespaces.ts'
import { benchThroughput } from './throughput.ts'
import { benchUdp } from './udp.ts'

export const overlayBenchCases = ['throughput', 'udp'] as const

export type OverlayOptions = {
  readonly parts: readonly (typeof overlayBenchCases)[number][]
  readonly rounds: number
  readonly seconds: number
}

/** Runs the parts; gives the report as Markdown. Needs root, `ip`, and builds of flanneld and kvd. */
export async function benchOverlay({ parts, rounds, seconds }: OverlayOptions, context: BenchContext): Promise<string> {
  // In the bundle, the machines' script is next to this file.
  const machineFile = fileURLToPath(new URL('./overlay-machine.js', import.meta.url))
  const run: Readonly<Record<(typeof overlayBenchCases)[number], () => Promise<string>>> = {
    throughput: () => benchThroughput({ rounds, seconds, machineFile }, context),
    udp: async () => {
      await using machines = openTwoMachines(machineFile)
      return await benchUdp({ rounds, seconds }, machines, context)
    },
  }
  const reports: string[] = []
  for (const part of parts) reports.push(await run[part]())
  return reports.join('\n\n')
}

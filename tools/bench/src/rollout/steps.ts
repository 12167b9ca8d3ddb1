/**
 * Times the steps of updates on three real fleetd, with units as plain processes. Each process notes when it began and when
 * it listened. The time from one instance's readiness to the next one's beginning, less `MinReadySec=` and `DrainSec=`, is ours.
 */
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { bringUpLocal, programs as built, fleetctlEnvironment, makeLocalFolder, takeDownLocal } from '@cluster/lab'
import { assert } from '@cluster/prelude/internal'
import type { BenchContext } from '../bench.ts'

const replicas = 5
const minReadyMs = 1000

const server = `const [log] = process.argv.slice(2)
require('node:http').createServer((_, response) => response.end()).listen(process.env.PORT ?? 0, process.env.CLUSTER_ADDRESS, () =>
  require('node:fs').appendFileSync(log, performance.timeOrigin + ' ' + Date.now() + '\\n'))
`

const cases = [
  { what: 'without a health check', name: 'plain', lines: [], drainMs: 0 },
  { what: 'with an HTTP check', name: 'checked', lines: ['Port=auto', 'HealthCheck=http /'], drainMs: 1000 },
] as const

/** The added milliseconds of each step, by case. */
export async function measureSteps(
  rounds: number,
  { root, say }: BenchContext,
): Promise<ReadonlyMap<string, readonly number[]>> {
  const folder = makeLocalFolder()
  const programs = { fleetd: built.fleetd, fleetctl: built.fleetctl, examples: join(root, 'examples') }
  try {
    const cluster = await bringUpLocal(
      folder,
      programs,
      { step: () => undefined, done: say },
      new AbortController().signal,
    )
    const [first] = cluster.machines
    assert(first !== undefined, 'a cluster has machines')
    writeFileSync(join(folder, 'server.cjs'), server)
    const samples = new Map<string, number[]>()
    for (const { what, name, lines, drainMs } of cases) {
      const added: number[] = []
      mkdirSync(join(folder, name))
      // Round 0 creates the instances.
      for (let round = 0; round <= rounds; round++) {
        const log = join(folder, `${name}-${round}.log`)
        const settings = [
          `Replicas=${replicas}`,
          'MaxSurge=0',
          `MinReadySec=${minReadyMs}ms`,
          `DrainSec=${drainMs}ms`,
          ...lines,
        ]
        const text = [
          '[Service]',
          `ExecStart=${process.execPath} ${folder}/server.cjs ${log}`,
          '[X-Fleet]',
          ...settings,
          '',
        ]
        writeFileSync(join(folder, name, `${name}@.service`), text.join('\n'))
        const env = fleetctlEnvironment(cluster, first)
        await promisify(execFile)(process.execPath, [programs.fleetctl, 'apply', '--yes', join(folder, name)], { env })
        const runs = readFileSync(log, 'utf8')
          .trim()
          .split('\n')
          .map((line) => line.split(' ').map(Number))
        for (const [at, [beganMs = 0]] of runs.entries()) {
          // Without a check, an instance is ready when its process exists.
          const readyMs = runs[at - 1]?.[lines.length === 0 ? 0 : 1]
          if (round > 0 && readyMs !== undefined) added.push(beganMs - readyMs - minReadyMs - drainMs)
        }
      }
      say(`${what}: ${added.map(Math.round).join(' ')} ms`)
      samples.set(what, added)
    }
    return samples
  } finally {
    await takeDownLocal(folder)
  }
}

/** `npm run chaos`: injects faults into three kvd in network namespaces. */
import { parseArgs } from 'node:util'
import { percentile } from '@cluster/bench/load'
import { missingForOverlay } from '@cluster/lab/overlay'
import { describeError } from '@cluster/prelude'
import { failureScenarios, runFailureScenarios } from './failure-scenarios.ts'
import { memberElectionTimeoutMs } from './member.ts'
import { runUnderLoad } from './run.ts'
import { runLeaderFaults } from './storm.ts'

const usage = `usage: chaos [storm | bad-days [NAME…]] [options]

storm       kill, pause and cut off one leader after the other, while one disk is slow (the default)
  --minutes N   (10)
  --safety-only print the write outages, but do not fail because of their length
bad-days    cause each trouble once, and look for its line in log and status
  NAME          ${Object.keys(failureScenarios).join(', ')} (all)
  --entries N   how far a member falls behind (3000000)
--seed N    for the choices of clients and storm (1)
`

/** The limit for the p99 write outage after the loss of the leader, in election timeouts. */
const pauseMax = 2.5

const say = (line: string): void => void process.stdout.write(`${line}\n`)

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      minutes: { type: 'string', default: '10' },
      entries: { type: 'string', default: '3000000' },
      seed: { type: 'string', default: '1' },
      'safety-only': { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  if (values.help) {
    process.stdout.write(usage)
    return 0
  }
  const [minutes, entries, seed] = [Number(values.minutes), Number(values.entries), Number(values.seed)]
  const [what = 'storm', ...names] = positionals
  const isKnown =
    what === 'storm'
      ? names.length === 0
      : what === 'bad-days' && names.every((name) => Object.hasOwn(failureScenarios, name))
  if (!isKnown || !(minutes >= 0) || !(entries >= 1) || !Number.isSafeInteger(seed)) {
    process.stderr.write(usage)
    return 2
  }
  const obstacles = missingForOverlay()
  if (obstacles.length > 0) throw new Error(obstacles.join('; '))
  if (what === 'bad-days') {
    const chosen = names.length === 0 ? Object.keys(failureScenarios) : names
    await runUnderLoad({ seed, restMs: 100, say }, (scene) => runFailureScenarios(chosen, { ...scene, entries }))
    return 0
  }
  let pausesMs: Float64Array = new Float64Array()
  await runUnderLoad({ seed, restMs: 3, say }, async (scene) => {
    pausesMs = await runLeaderFaults(scene, minutes)
  })
  const at = (share: number): number => percentile(pausesMs, share) / memberElectionTimeoutMs
  const percentiles = `median ${at(0.5).toFixed(2)}, p99 ${at(0.99).toFixed(2)}, longest ${at(1).toFixed(2)}`
  say(`${pausesMs.length} blows; election timeouts without a write: ${percentiles} (p99 must be below ${pauseMax})`)
  return values['safety-only'] || at(0.99) < pauseMax ? 0 : 1
}

process.exitCode = await main().catch((error: unknown) => {
  process.stderr.write(`${describeError(error).join('\n')}\n`)
  return 1
})

/** The program of `npm test -- soak week`: a week in the life of a cluster, in an hour. See the lab's README. */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { createProcessIo, exitCodes, printError } from '@cluster/cli'
import { type GuideLab, openPackagedCluster } from '../../e2e-install/guide.ts'
import { checkHistory } from './check.ts'
import { renderReport, renderStep } from './report.ts'
import { runWeek } from './run.ts'
import { agents, machines } from './schedule.ts'
import { deployStack } from './stack.ts'

const io = createProcessIo(process)
process.exitCode = await main().catch((error: unknown) => printError(io, error))

async function main(): Promise<number> {
  const { values } = parseArgs({ options: { seed: { type: 'string' }, minutes: { type: 'string' } } })
  const [seed, minutes] = [Number(values.seed), Number(values.minutes)]
  if (!Number.isSafeInteger(seed) || !(minutes > 0)) {
    io.stderr.write('usage: week --seed N --minutes M\n')
    return exitCodes.usage
  }
  await using cluster = await openPackagedCluster({ members: 3, agents: agents.length, rootfs: 'shop' })
  const folder = mkdtempSync(join(tmpdir(), 'cluster-week-'))
  try {
    await deployStack(cluster)
    const history = await runWeek(cluster, {
      seed,
      signal: AbortSignal.timeout(Math.round(minutes * 60_000)),
      onStep: (step, requests) => io.stdout.write(`${renderStep(step, requests)}\n`),
    })
    writeFileSync(join(folder, 'history.json'), JSON.stringify(history))
    const verdict = checkHistory(history)
    io.stdout.write(renderReport(history, verdict))
    return verdict.violations.length === 0 ? exitCodes.done : exitCodes.failed
  } finally {
    await saveJournals(cluster, folder)
    io.stdout.write(`The history and the journals are in ${folder}\n`)
  }
}

async function saveJournals({ sh }: GuideLab, folder: string): Promise<void> {
  for (const machine of machines) {
    const journal = await sh(machine, 'journalctl --utc --output short-precise').catch(String)
    writeFileSync(join(folder, `${machine}.log`), journal)
  }
}

/**
 * Claim: a new line reaches `fleetctl logs -f` within 100 ms at the median, and a large log streams at no less than half
 * the rate of `journalctl -o json` on its machine. The unit runs on an agent, and the reader uses a login on the member.
 */
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { bringUpPlain, ensurePackage, labNames, takeDown } from '@cluster/lab'
import type { BenchContext } from '../bench.ts'
import { BenchError } from '../errors.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'

type Shell = (machine: string, script: string) => Promise<string>

const [member, agent] = ['m1', 'm2']
/** As many as the journal of a lab machine keeps. */
const lineCount = 100_000
const sampleCount = 100

const start = (name: string, script: string): string => `cat > ${name}.service <<'END'
[Service]
LogRateLimitIntervalSec=0
ExecStart=/bin/bash -c '${script}'
END
fleetctl start ${name}.service`

export async function benchLogs(
  { rounds }: { readonly rounds: number },
  { folder, say }: BenchContext,
): Promise<string> {
  const names = labNames(process.env, 'bench')
  const progress = { step: () => undefined, done: say }
  const downloads = mkdtempSync(join(folder, 'bench-logs-'))
  try {
    for (const file of await ensurePackage(process.env, '0.1.0')) copyFileSync(file, join(downloads, basename(file)))
    const lab = await bringUpPlain(names, { machines: 2, environment: process.env, downloads }, progress)
    const sh: Shell = (machine, script) => lab.run(machine, ['bash', '-ec', `cd\n${script}`], { timeoutMs: 300_000 })
    await Promise.all([member, agent].map((machine) => sh(machine, 'dpkg --install download/*.deb')))
    await sh(member, 'fleetctl cluster init && systemctl enable --now fleetd')
    await sh(agent, await sh(member, 'fleetctl token create | tail -n 1'))
    await sh(member, 'fleetctl cordon node1; fleetctl auth login-line bench --role admin | tail -n 1 | bash')
    const [delayMs, journalctlDelayMs] = await measureDelays(sh)
    const [own, journalctl] = await measureRates(sh, rounds)
    return table(
      ['', 'fleetctl logs', 'journalctl on the machine', 'ratio'],
      [
        [
          'a new line arrives after',
          `${delayMs.toFixed(0)} ms`,
          `${journalctlDelayMs.toFixed(0)} ms`,
          (delayMs / journalctlDelayMs).toFixed(2),
        ],
        ['lines a second, as JSON', own.toFixed(0), journalctl.toFixed(0), (own / journalctl).toFixed(2)],
      ],
    )
  } finally {
    await takeDown(names, progress)
    rmSync(downloads, { recursive: true, force: true })
  }
}

/**
 * The median time from a unit's `echo` to the reader of fleetctl's output, and of journalctl's. The machines share the
 * host's clock. journalctl comes first, because it also gets lines sooner while fleetd follows the journal.
 */
async function measureDelays(sh: Shell): Promise<readonly [number, number]> {
  await sh(member, start('clock', 'while sleep 0.0$$((RANDOM %% 9 + 1)); do echo $$EPOCHREALTIME; done'))
  const reader = `head -n ${sampleCount} | while read -r at; do echo "$at $EPOCHREALTIME"; done`
  const delayOf = async (machine: string, command: string): Promise<number> => {
    const pairs = await sh(machine, `${command} | stdbuf -oL ${reader}`)
    return median(
      Array.from(pairs.matchAll(/^([\d.]+) ([\d.]+)$/gm), ([, from, to]) => 1000 * (Number(to) - Number(from))),
    )
  }
  const journalctl = await delayOf(agent, 'journalctl -f -n 0 -o cat -u clock')
  const own = await delayOf(member, 'fleetctl logs -f -n 0 -o cat clock')
  await sh(member, 'fleetctl destroy --yes clock')
  return [own, journalctl]
}

/** The median lines a second of fleetctl and of journalctl, in turns. */
async function measureRates(sh: Shell, rounds: number): Promise<readonly [number, number]> {
  const format = 'GET /products/%%.0f?ref=newsletter 200 1532 bytes 12 ms Mozilla/5.0 (X11; Linux x86_64)'
  await sh(member, start('large', `seq -f "${format}" ${lineCount}; exec sleep infinity`))
  await sh(agent, `until journalctl -n 1 -u large | grep -q /${lineCount}; do sleep 1; done`)
  const rateOf = async (machine: string, command: string): Promise<number> => {
    const printed = await sh(machine, `echo $EPOCHREALTIME $(${command} | wc -l) $EPOCHREALTIME`)
    const [from = 0, count = 0, to = 0] = printed.split(' ').map(Number)
    if (count < lineCount) throw new BenchError('bench/program-failed', `${command} has printed only ${count} lines`)
    return count / (to - from)
  }
  const [own, journalctl]: [number[], number[]] = [[], []]
  for (let round = 0; round < rounds; round++) {
    own.push(await rateOf(member, 'fleetctl logs -n all --json large'))
    journalctl.push(await rateOf(agent, 'journalctl -o json -u large'))
  }
  return [median(own), median(journalctl)]
}

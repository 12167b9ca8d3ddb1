/** Units for scenarios that must not disturb them, or must bring them back. */
import { until } from '../src/until.ts'
import type { GuideLab } from './guide.ts'

/** Starts `web@1` to `web@COUNT`, and waits until they run. */
export async function startWebUnits({ sh }: GuideLab, machine: string, count: number): Promise<void> {
  const names = Array.from({ length: count }, (_, at) => `web@${at + 1}`).join(' ')
  await sh(machine, `printf '[Service]\\nExecStart=/bin/sleep infinity\\n' > web@.service; fleetctl start ${names}`)
}

/** The `web@` units that run on these machines, each as `MACHINE UNIT INVOCATION-ID`. */
export async function runningWebUnits({ sh }: GuideLab, machines: readonly string[]): Promise<readonly string[]> {
  const script = `for unit in $(systemctl list-units --plain --no-legend --state=running 'web@*' | cut -d' ' -f1); do
    echo "$unit $(systemctl show --value --property InvocationID "$unit")"
  done`
  const lists = await Promise.all(
    machines.map(
      async (machine) => (await sh(machine, script)).match(/.+/g)?.map((line) => `${machine} ${line}`) ?? [],
    ),
  )
  return lists.flat()
}

/** Waits until `fleetctl status` on the machine exits with 0. */
export async function untilWell({ lab }: GuideLab, machine: string): Promise<void> {
  await until(() => lab.exec(machine, ['fleetctl', 'status']), {
    what: `a healthy cluster, as ${machine} sees it`,
    timeoutMs: 120_000,
    everyMs: 1000,
    is: ({ stdout }) => stdout.includes('Everything is well'),
  })
}

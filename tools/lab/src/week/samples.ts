/** Measures what our daemons and the store use on a machine. */
import type { GuideLab } from '../../e2e-install/guide.ts'
import type { Metric, Sample } from './history.ts'
import type { Machine } from './schedule.ts'

/**
 * Prints `SUBJECT INVOCATION VALUE METRIC`. Memory is the anonymous part, because the kernel drops and shares the rest as
 * it likes. The log's segments are filled in advance, so the store's content is measured by its newest backup.
 */
const script = `for unit in fleetd fleet-dns; do
  eval "$(systemctl show --property MainPID,InvocationID,NRestarts $unit)"
  echo $unit \${InvocationID:-none} $NRestarts restarts
  [ $MainPID != 0 ] || continue
  awk -v name="$unit $InvocationID" '/^(RssAnon|VmSwap)/ { sum += $2 } END { printf "%s %.0f memory\\n", name, sum * 1024 }' /proc/$MainPID/status
  echo $unit $InvocationID $(ls /proc/$MainPID/fd | wc -l) open files
done
cd /var/lib/fleet; [ -d backups ] || exit 0
echo store - $(stat --format %s backups/$(ls -t backups | grep 'backup$' | sed -n 1p)) store content
echo store - $(du --summarize --bytes store | cut -f 1) store directory`

const metrics: readonly Metric[] = ['memory', 'open files', 'restarts', 'store content', 'store directory']

/** Gives no samples for a machine that is down, or goes down meanwhile. The checker notices a lack of samples. */
export async function sampleMachine({ sh }: GuideLab, machine: Machine): Promise<readonly Sample[]> {
  const output = await sh(machine, script).catch(() => '')
  const atMs = Date.now()
  return [...output.matchAll(/^(\S+) (\S+) (\d+) (.*)$/gm)].flatMap(([, subject = '', invocation = '', value, name]) =>
    metrics
      .filter((metric) => metric === name)
      .map((metric) => ({ atMs, machine, subject, invocation, metric, value: Number(value) })),
  )
}

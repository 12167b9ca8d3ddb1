/** Notices when the processes of this machine stall for lack of memory. @see the kernel's accounting/psi.rst */
import type { MemoryPressure } from '@cluster/fleet-api'
import type { Clock } from '@cluster/prelude'
import type { MachineUsage } from '@cluster/unit-manager'

export type MemoryPressureOptions = {
  /** The text of a file; `''` if it cannot be read. */
  readonly read: (path: string) => Promise<string>
  readonly readUsage: () => Promise<MachineUsage>
  readonly onChange: (pressure: MemoryPressure | undefined) => void
  readonly clock: Clock
}

/** In a container, /proc/pressure/memory would be that of the host. */
const pressureFile = '/sys/fs/cgroup/memory.pressure'
/** The percentage of time in which all processes have waited for memory. It begins by 10 s, and ends by a minute. */
const stalledPercent = { begin: 10, end: 2 }
const checkEveryMs = 15_000

/** Runs until the signal fires, or ends at once on a kernel that does not measure pressure. */
export async function watchMemoryPressure(
  { read, readUsage, onChange, clock }: MemoryPressureOptions,
  signal: AbortSignal,
): Promise<void> {
  for (let wasPressed = false; !signal.aborted; await clock.sleep(checkEveryMs, signal)) {
    const [, recent, lastMinute] = /^full avg10=(\S+) avg60=(\S+)/m.exec(await read(pressureFile)) ?? []
    if (recent === undefined) return
    const isPressed: boolean =
      Number(recent) >= stalledPercent.begin || (wasPressed && Number(lastMinute) >= stalledPercent.end)
    if (isPressed !== wasPressed) onChange(isPressed ? { largest: await findLargestUnit(readUsage) } : undefined)
    wasPressed = isPressed
  }
}

async function findLargestUnit(readUsage: MemoryPressureOptions['readUsage']): Promise<MemoryPressure['largest']> {
  const units = (await readUsage().catch(() => undefined))?.units ?? []
  const used = units.flatMap(({ name, memoryBytes }) => (memoryBytes ? { unit: name, bytes: memoryBytes } : []))
  return used.sort((one, other) => other.bytes - one.bytes)[0]
}

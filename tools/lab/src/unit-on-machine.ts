/** Reads unit states directly from systemd on the lab's machines, bypassing fleetd. */
import type { Lab } from './lab.ts'
import { until } from './until.ts'

export type UnitOnMachine = {
  readonly loadState: string
  readonly activeState: string
  readonly subState: string
  readonly mainPid: number
  /** Changes with each start. */
  readonly invocationId: string
  /** When it last became active, in monotonic milliseconds; 0 for never. */
  readonly activeSinceMs: number
  readonly restarts: number
}

const properties = [
  'LoadState',
  'ActiveState',
  'SubState',
  'MainPID',
  'InvocationID',
  'ActiveEnterTimestampMonotonic',
  'NRestarts',
]

/** One unit on one machine, as `systemctl show` has it. */
export const readUnitState = async (lab: Lab, machine: string, unit: string): Promise<UnitOnMachine> =>
  parseUnitState(await show(lab, machine, [unit]))

/** As `readUnitState` for each of these units, in their order, with one process instead of one for each. */
export const readUnitStates = async (
  lab: Lab,
  machine: string,
  units: readonly string[],
): Promise<readonly UnitOnMachine[]> =>
  units.length === 0 ? [] : (await show(lab, machine, units)).split('\n\n').map(parseUnitState)

const show = (lab: Lab, machine: string, units: readonly string[]): Promise<string> =>
  lab.run(machine, ['systemctl', 'show', `--property=${properties.join(',')}`, '--', ...units])

function parseUnitState(text: string): UnitOnMachine {
  const values = new Map(
    text.split('\n').map((line) => {
      const [name = '', ...rest] = line.split('=')
      return [name, rest.join('=')]
    }),
  )
  const number = (name: string): number => Number(values.get(name) || 0)
  return {
    loadState: values.get('LoadState') ?? '',
    activeState: values.get('ActiveState') ?? '',
    subState: values.get('SubState') ?? '',
    mainPid: number('MainPID'),
    invocationId: values.get('InvocationID') ?? '',
    activeSinceMs: number('ActiveEnterTimestampMonotonic') / 1000,
    restarts: number('NRestarts'),
  }
}

/** The machines on which the unit is active now. Frozen and powered-off machines are skipped. */
export async function machinesRunning(lab: Lab, unit: string): Promise<readonly string[]> {
  const { machines } = await lab.status()
  const askable = machines.filter(({ condition }) => condition === 'up' || condition === 'cut off')
  const found = await Promise.all(
    askable.map(async ({ name }) => ((await readUnitState(lab, name, unit)).activeState === 'active' ? [name] : [])),
  )
  return found.flat()
}

/**
 * Waits until the unit is active on exactly one machine, other than `not`, and returns that machine.
 *
 * @throws LabError `lab/timeout`
 */
export async function waitForUnitMachine(
  lab: Lab,
  unit: string,
  {
    timeoutMs,
    not,
    signal,
  }: { readonly timeoutMs?: number | undefined; readonly not?: string; readonly signal?: AbortSignal | undefined } = {},
): Promise<string> {
  const places = await until(() => machinesRunning(lab, unit), {
    what: `${unit} active on one machine${not === undefined ? '' : ` other than ${not}`}`,
    timeoutMs,
    is: (machines) => machines.length === 1 && machines[0] !== not,
    signal,
  })
  return places[0] ?? ''
}

/** Milliseconds from `sinceMs` until the unit became active on the machine, on the host's monotonic clock. */
export const activeAfterMs = async (lab: Lab, machine: string, unit: string, sinceMs: number): Promise<number> =>
  (await readUnitState(lab, machine, unit)).activeSinceMs - sinceMs

/** `[X-Fleet] AtMostOne=true`: what a machine must know to end such a unit in time. See docs/at-most-one.md. */
import type { UnitOption } from '../syntax/unit-option.ts'
import { type ContainerRun, containerRuns, runOption } from '../values/container-run.ts'
import { parseTimeSpan } from '../values/scalars.ts'
import { expandFleetSpecifiers } from './fleet-specifiers.ts'
import { readOptions } from './read-options.ts'
import { saysAtMostOne } from './requirements.ts'

export type AtMostOne = {
  /** How long the unit may take to stop when its machine has lost the cluster. Then it is killed. */
  readonly graceMs: number
  /** Containers are no children of the unit, so they are killed by name. */
  readonly containers: readonly { readonly client: string; readonly name: string }[]
}

/** Every failover waits for the grace, so systemd's default of 90 s is not taken. */
export const defaultGraceMs = 2000
const graceMsMax = 3_000_000

/** The rules for a unit that must never run twice; `undefined` for any other unit. */
export function readAtMostOne(unitName: string, options: readonly UnitOption[]): AtMostOne | undefined {
  if (!saysAtMostOne(unitName, options)) return undefined
  const service = options.filter(({ section }) => section === 'Service')
  const timeout = service.findLast(({ name }) => isStopTimeout(name))
  return {
    graceMs: graceMsOf(timeout?.value ?? '') ?? defaultGraceMs,
    containers: service
      .filter(({ name }) => name.startsWith('ExecStart'))
      .flatMap(({ value }) => containerRuns(value.replace(/\\\n/g, ' ')))
      .flatMap((run) => namedContainer(unitName, run) ?? []),
  }
}

/** The same of a unit's text. */
export function atMostOneOfText(unitName: string, text: string): AtMostOne | undefined {
  const options = readOptions(text)
  return options.ok ? readAtMostOne(unitName, options.value) : undefined
}

export const isStopTimeout = (key: string): boolean => key === 'TimeoutStopSec' || key === 'TimeoutSec'

/** The grace that a time limit gives; `undefined` for one that never ends. */
export function graceMsOf(timeout: string): number | undefined {
  const microseconds = parseTimeSpan(timeout)
  if (typeof microseconds !== 'bigint' || microseconds === 0n) return undefined
  return Math.min(Number(microseconds / 1000n), graceMsMax)
}

/** The container of a command, if its name is known before it runs. */
export function namedContainer(unitName: string, run: ContainerRun): AtMostOne['containers'][number] | undefined {
  const { client } = run
  const name = expandFleetSpecifiers(unitName, runOption(run, 'name') ?? '')
  return /^\w[\w.-]*$/.test(name) && /^[\w./-]+$/.test(client) ? { client, name } : undefined
}

/** Reads the fencing settings of a unit with `[X-Fleet] AtMostOne=true`. See docs/at-most-one.md. */

import type { UnitOption } from '../syntax/unit-option.ts'
import { type ContainerRunCommand, containerRunOptionValue, findContainerRunCommands } from '../values/container-run.ts'
import { parseTimeSpan } from '../values/scalars.ts'
import { readOptionsOrEmpty } from './read-options.ts'
import { hasAtMostOne } from './requirements.ts'
import { expandUnitSpecifiers } from './unit-specifiers.ts'

export type AtMostOneSettings = {
  /** How long the unit may take to stop when its machine has lost contact with the cluster, before it is killed. */
  readonly graceMs: number
  /** The unit's containers. They are outside its cgroup, so they must be killed by name. */
  readonly containers: readonly { readonly client: string; readonly name: string }[]
}

/** Every failover waits for the grace period, so the default is much shorter than systemd's 90 s. */
export const defaultGraceMs = 2000
const graceMsMax = 3_000_000

/** The fencing settings of a unit with `AtMostOne=true`; `undefined` for any other unit. */
export function readAtMostOne(unitName: string, options: readonly UnitOption[]): AtMostOneSettings | undefined {
  if (!hasAtMostOne(unitName, options)) return undefined
  const service = options.filter(({ section }) => section === 'Service')
  const timeout = service.findLast(({ name }) => isStopTimeoutKey(name))
  const commands = service
    .filter(({ name }) => name.startsWith('ExecStart'))
    // A pod has a name too, but is no container.
    .map(({ value }) => value.replaceAll('\\\n', ' ').replace(/\spod\s+(?:create|start)\s/g, ' pod '))
  const created = commands
    .flatMap((command) => findContainerRunCommands(command, ['run', 'create']))
    .flatMap((run) => findNamedContainer(unitName, run) ?? [])
  const started = commands
    .flatMap((command) => findContainerRunCommands(command, ['start']))
    .flatMap((start) => startedNamesOf(start).flatMap((name) => toContainer(unitName, start.client, name) ?? []))
  return {
    graceMs: stopTimeoutToGraceMs(timeout?.value ?? '') ?? defaultGraceMs,
    containers: [...new Map([...created, ...started].map((each) => [`${each.client} ${each.name}`, each])).values()],
  }
}

/** The operands of `docker start`, up to the next command or redirection of a script. */
function startedNamesOf({ options, image, args }: ContainerRunCommand): readonly string[] {
  const [own = ''] = [...options, image, ...args].join(' ').split(/[;&|)`#]|(?: \d)?[<>]|\$\(/, 1)
  const takesValue = (flag = ''): boolean => /^(?:-f|--filter|--detach-keys|--checkpoint(?:-dir)?)$/.test(flag)
  return own.split(' ').filter((word, at, words) => !word.startsWith('-') && !takesValue(words[at - 1]))
}

/** Like `readAtMostOne`, from the text of a unit file. */
export const readAtMostOneFromText = (unitName: string, text: string): AtMostOneSettings | undefined =>
  readAtMostOne(unitName, readOptionsOrEmpty(text))

export const isStopTimeoutKey = (key: string): boolean => key === 'TimeoutStopSec' || key === 'TimeoutSec'

/** Converts a stop timeout to a grace period; `undefined` if the timeout is infinite. */
export function stopTimeoutToGraceMs(timeout: string): number | undefined {
  const microseconds = parseTimeSpan(timeout)
  if (typeof microseconds !== 'bigint' || microseconds === 0n) return undefined
  return Math.min(Number(microseconds / 1000n), graceMsMax)
}

/** The container client (docker, podman) and `--name` of a run command, if the name is known statically. */
export function findNamedContainer(
  unitName: string,
  run: ContainerRunCommand,
): AtMostOneSettings['containers'][number] | undefined {
  return toContainer(unitName, run.client, containerRunOptionValue(run, 'name') ?? '')
}

function toContainer(unitName: string, client: string, written: string) {
  const name = expandUnitSpecifiers(unitName, written)
  return /^\w[\w.-]*$/.test(name) && /^[\w./-]+$/.test(client) ? { client, name } : undefined
}

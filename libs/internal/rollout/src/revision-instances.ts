/** The units that a revision asks for, and the revision that an application asks for. */
import { getOrCreate } from '@cluster/prelude'
import { listedUnits, readOptionsOrEmpty, triggeredUnitName } from '@cluster/unit-file/internal'
import type { Application, RevisionRecord } from './application.ts'
import type { Revision, RevisionGroup } from './revision.ts'

/** One unit of a revision. */
export type RevisionInstance = { readonly name: string; readonly text: string; readonly group: RevisionGroup }

/** The name of an instance: `web@.service` and `2` give `web@2.service`. */
export const instanceName = (template: string, instance: string | number): string =>
  template.replace(/@(?=\.\w+$)/, () => `@${instance}`)

/** How many numbered instances a group has: the count of `scale`, or else `Replicas=`. Absent without that line. */
export const replicaCount = ({ name, replicas }: RevisionGroup, scale: Application['scale']): number | undefined =>
  replicas === undefined ? undefined : (scale[name] ?? replicas)

const ties = new WeakMap<Revision, ReadonlyMap<string, readonly string[]>>()

/**
 * A group and the templates that are tied to it instance by instance, such as a sidekick with `MachineOf=web@%i.service`.
 * They have the same `Replicas=`, are scaled together, and a spare of one has an instance of each other beside it.
 */
export const tiedGroups = (revision: Revision, group: string): readonly string[] =>
  getOrCreate(ties, revision, () => findTies(revision)).get(group) ?? [group]

function findTies({ groups }: Revision): ReadonlyMap<string, readonly string[]> {
  const templates = groups.filter(({ replicas }) => replicas !== undefined)
  const tied = new Map(templates.map(({ name }) => [name, [name]]))
  // Not a number, so that a reference to one fixed instance does not match.
  const instance = 'any-instance'
  const byInstance = new Map(templates.map((group) => [instanceName(group.name, instance), group]))
  for (const { name, text, replicas } of templates) {
    const [unit, options] = [instanceName(name, instance), readOptionsOrEmpty(text)]
    const peers = [
      ...listedUnits(unit, options, 'X-Fleet', ['MachineOf', 'X-ConditionMachineOf']),
      ...listedUnits(unit, options, 'Unit', ['Requires', 'Requisite', 'BindsTo']),
      triggeredUnitName(unit, options),
    ]
    for (const other of peers.flatMap((peer) => byInstance.get(peer ?? '') ?? [])) {
      if (other.replicas !== replicas || tied.get(name) === tied.get(other.name)) continue
      const [own = [], others = []] = [tied.get(name), tied.get(other.name)]
      // The shorter list joins the longer one, or a chain of templates would take quadratic time.
      const [longer, shorter] = own.length < others.length ? [others, own] : [own, others]
      longer.splice(longer === own ? own.length : 0, 0, ...shorter)
      for (const each of shorter) tied.set(each, longer)
    }
  }
  return tied
}

/** The instances of a group, without its spares. */
export function groupInstances(group: RevisionGroup, scale: Application['scale']): readonly RevisionInstance[] {
  if (instanceName(group.name, 1) === group.name) return [{ name: group.name, text: group.text, group }]
  const numbered = Array.from({ length: replicaCount(group, scale) ?? 0 }, (_, at) => [`${at + 1}`, undefined] as const)
  const texts = new Map([
    ...numbered,
    ...(group.instances ?? []).map(({ instance, text }) => [instance, text] as const),
  ])
  return Array.from(texts, ([instance, text = group.text]) => ({
    name: instanceName(group.name, instance),
    text,
    group,
  }))
}

/** The instances of all groups, by name. */
export const revisionInstances = (
  revision: Revision | undefined,
  scale: Application['scale'],
): ReadonlyMap<string, RevisionInstance> =>
  new Map(
    revision?.groups.flatMap((group) => groupInstances(group, scale)).map((instance) => [instance.name, instance]),
  )

/** The target revision: the newest, or the good one if the newest is rolled back. */
export const wantedRecord = ({ state, revisions, good }: Application): RevisionRecord | undefined =>
  state === 'rolling-back' || state === 'rolled-back'
    ? revisions.find(({ number }) => number === good)
    : revisions.at(-1)

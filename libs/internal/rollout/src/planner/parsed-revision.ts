/** A revision with its texts parsed and its groups ordered. It is computed once for each revision. */
import { getOrCreate } from '@cluster/prelude'
import { readRequirements, triggeredUnitName } from '@cluster/unit-file/internal'
import type { Application } from '../application.ts'
import type { Revision, RevisionGroup } from '../revision.ts'
import { groupInstances, tiedGroups } from '../revision-instances.ts'
import { groupOf } from '../steps.ts'
import { type GroupOrder, orderGroups } from './group-order.ts'
import type { UnitText } from './observation.ts'
import { isJob, parseUnitText, settingsOf } from './unit-text.ts'

/** One group of a revision, at the application's present count. */
export type GroupSpec = Pick<RevisionGroup, 'name' | 'targetState' | 'replicas'> & {
  /** The text of the single unit or of the template. */
  readonly text: UnitText
  readonly instances: ReadonlyMap<string, UnitText>
  /** Its units run to completion. */
  readonly isJob: boolean
  /** `Priority=`. */
  readonly priority: number | undefined
  /** Another group cannot start until this one is loaded beside it: it names it in `MachineOf=`, or triggers it. */
  readonly isAnchor: boolean
  /** The other templates that are tied to this one instance by instance. */
  readonly tied: readonly string[]
}

export type ParsedRevision = { readonly groups: ReadonlyMap<string, GroupSpec>; readonly order: GroupOrder }

const cache = new WeakMap<Revision, { readonly scale: string; readonly parsed: ParsedRevision }>()

/** Parses a revision, with the counts of `scale`. */
export function parseRevision(revision: Revision, scale: Application['scale']): ParsedRevision {
  const [cached, key] = [cache.get(revision), JSON.stringify(scale)]
  if (cached?.scale === key) return cached.parsed
  const texts = new Map<string, UnitText>()
  const textOf = (source: string): UnitText => getOrCreate(texts, source, () => parseUnitText(source))
  const files = revision.groups.flatMap((group) =>
    groupInstances(group, { [group.name]: 1 }).map(({ name, text }) => ({
      name,
      ...textOf(text),
    })),
  )
  const anchors = new Set(
    files
      .flatMap(({ name, options }) => [...readRequirements(name, options).machineOf, triggeredUnitName(name, options)])
      .filter((name) => name !== undefined)
      .map(groupOf),
  )
  const groups = revision.groups.map(
    (group): GroupSpec => ({
      name: group.name,
      targetState: group.targetState,
      replicas: group.replicas,
      text: textOf(group.text),
      instances: new Map(groupInstances(group, scale).map(({ name, text }) => [name, textOf(text)])),
      isJob: isJob(textOf(group.text)),
      priority: settingsOf(textOf(group.text)).priority,
      isAnchor: anchors.has(group.name),
      tied: tiedGroups(revision, group.name).filter((other) => other !== group.name),
    }),
  )
  const parsed = { groups: new Map(groups.map((group) => [group.name, group])), order: orderGroups(files) }
  cache.set(revision, { scale: key, parsed })
  return parsed
}

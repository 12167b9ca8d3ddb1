/** The latest event of everything in a watch with details, rendered once for all clients, and the order of changes. */
import { renderServerSentEvent, type ServerEvent } from '@cluster/fleet-api'
import { createChangeLog } from './change-log.ts'

/** Size of the history. A client that is further behind gets a full snapshot. */
const changesMax = 20_000

/** @param epoch tells this table's IDs from those of other tables, also in other processes */
export function createEventTable(epoch: string) {
  /** In the order of their last change, so that a text comes before the units that have it. */
  const current = new Map<string, string>()
  const changes = createChangeLog<string>(changesMax, 0)
  const staged = new Map<string, { readonly text: string; readonly isGone: boolean }>()
  let version = 0

  return {
    /** Adds an event to the next commit, unless clients know it already. */
    stage(event: ServerEvent): void {
      const [key, isGone] = [keyOf(event), event.kind.endsWith('-gone')]
      const text = renderServerSentEvent(event)
      staged.delete(key)
      if (current.get(key) !== (isGone ? undefined : text)) staged.set(key, { text, isGone })
    },
    /** Shows the staged events to clients, all at once. Returns whether there were any. */
    commit(): boolean {
      if (staged.size === 0) return false
      version++
      for (const [key, { text, isGone }] of staged) {
        current.delete(key)
        if (!isGone) current.set(key, text)
        changes.add(key, text, version)
      }
      staged.clear()
      return true
    },
    /** The rendered events that bring a client from the ID `after` to the ID `id`. For an unknown ID: a snapshot. */
    since(after: string): { readonly events: readonly string[]; readonly id: string } {
      const seen = after.startsWith(`${epoch}.`) ? Number(after.slice(epoch.length + 1)) : Number.NaN
      const events = seen <= version ? changes.since(seen) : undefined
      return {
        events: events ?? [renderServerSentEvent({ kind: 'reset' }, ''), ...current.values()],
        id: `${epoch}.${version}`,
      }
    },
  }
}

/** The same for all events about one entity. */
function keyOf(event: ServerEvent): string {
  switch (event.kind) {
    case 'text':
    case 'text-gone':
      return `text/${event.hash}`
    case 'unit-by-hash':
      return `unit/${event.unit.name}`
    case 'unit-gone':
      return `unit/${event.name}`
    case 'state':
      return `state/${event.state.name}/${event.state.machineId}`
    case 'state-gone':
      return `state/${event.name}/${event.machineId}`
    case 'known-machine':
      return `machine/${event.machine.id}`
    case 'machine-gone':
      return `machine/${event.machineId}`
    case 'application':
      return `application/${event.application.name}`
    case 'application-gone':
      return `application/${event.name}`
    case 'instance':
      return `instance/${event.application}/${event.instance.unit}/${event.instance.machine}`
    case 'instance-gone':
      return `instance/${event.application}/${event.unit}/${event.machine}`
    default:
      return event.kind
  }
}

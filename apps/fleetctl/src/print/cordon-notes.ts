/** Says who cordoned machines, and when. */
import type { MachinesById } from '@cluster/fleet-ops/internal'
import { machineLabel, pluralize } from '@cluster/fleet-ops/internal'

const notesMax = 5

/** A time in milliseconds since the Unix epoch, in RFC 3339 without fractions. */
export const utcSeconds = (timeMs: number | undefined): string | undefined =>
  timeMs === undefined ? undefined : `${new Date(timeMs).toISOString().slice(0, 19)}Z`

/** One line for each of the first few machines that reboots, or has a cordon with a time. */
export function cordonNotes(ids: readonly string[], machines: MachinesById, full: boolean): readonly string[] {
  const notes = ids.flatMap((id) => {
    const { cordonedAtMs, cordonedBy, reboot } = machines.get(id) ?? {}
    if (reboot?.state === 'leaving' || reboot?.state === 'cleared')
      return [`${machineLabel(id, machines, { full })} takes no units until it has rebooted; see "fleetctl reboot"`]
    if (cordonedAtMs === undefined) return []
    const by = cordonedBy === undefined ? '' : ` by ${cordonedBy}`
    return [`${machineLabel(id, machines, { full })} was cordoned${by} at ${utcSeconds(cordonedAtMs)}`]
  })
  if (notes.length <= notesMax) return notes
  const more = pluralize(notes.length - notesMax, 'more machine')
  return [...notes.slice(0, notesMax), `for ${more}, see "fleetctl list-machines --fields name,state,since,by"`]
}

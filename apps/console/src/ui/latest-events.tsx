import { Link } from '@tanstack/react-router'
import { useView } from '../data/hooks.ts'
import { EventList } from './event-list.tsx'
import { SectionHead } from './page.tsx'

type LatestEventsProps = { readonly machine?: { readonly id: string; readonly label: string } }

/** The newest events of the cluster or of one machine, for a side panel. */
export function LatestEvents({ machine }: LatestEventsProps) {
  const { value, error } = useView('events', { machine: machine?.id, limit: machine ? 5 : 8 })
  return (
    <>
      <SectionHead title="Events">
        <Link to="/events" search={{ machine: machine?.id }} className="link" aria-label="All events">
          All
        </Link>
      </SectionHead>
      {value ? <EventList rows={value.rows} /> : <p className="faint">{error?.[0] ?? 'Loading…'}</p>}
    </>
  )
}

import { Link } from '@tanstack/react-router'
import { useView } from '../data/hooks.ts'
import { EventList } from './event-list.tsx'
import { SectionHead } from './page.tsx'

type LatestEventsProps = { readonly machine?: string }

/** The newest events of the cluster or of the machine with this ID, for a side panel. */
export function LatestEvents({ machine }: LatestEventsProps) {
  const { value, error } = useView('events', { machine, limit: machine ? 5 : 8 })
  return (
    <>
      <SectionHead title="Events">
        <Link to="/events" search={{ machine }} className="link" aria-label="All events">
          All
        </Link>
      </SectionHead>
      {value ? <EventList rows={value.rows} /> : <p className="faint">{error?.[0] ?? 'Loading…'}</p>}
    </>
  )
}

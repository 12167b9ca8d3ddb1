import { Link } from '@tanstack/react-router'
import { useView } from '../data/hooks.ts'
import { EventList } from './event-list.tsx'
import { SectionHead } from './page.tsx'

type LatestEventsProps = { readonly machine?: string; readonly application?: string; readonly limit: number }

/** The newest events of the cluster, of the machine with this ID, or of an application, for a side panel. */
export function LatestEvents({ machine, application, limit }: LatestEventsProps) {
  const { value, error } = useView('events', { machine, application, limit })
  return (
    <>
      <SectionHead title="Events">
        <Link to="/events" search={{ machine, application }} className="link" aria-label="All events">
          All
        </Link>
      </SectionHead>
      {value ? <EventList rows={value.rows} /> : <p className="faint">{error?.[0] ?? 'Loading…'}</p>}
    </>
  )
}

/** The Events and Revisions tabs. */
import { guides } from '@cluster/cluster-view'
import { Link, useSearch } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { EventList } from '../../ui/event-list.tsx'
import { Empty, SectionHead, Skeleton } from '../../ui/page.tsx'
import { ErrorLines } from '../../ui/status.tsx'
import { History } from '../application/history.tsx'
import type { Unit } from './unit-links.tsx'

export function EventsTab({ name }: { readonly name: string }) {
  const { value, error } = useView('events', { unit: name, limit: 100 })
  return (
    <div className="unit-events">
      {error && <ErrorLines lines={error} />}
      {value ? <EventList rows={value.rows} /> : !error && <Skeleton />}
      {value?.older && (
        <Link className="link" to="/events" search={{ unit: name }}>
          Older events
        </Link>
      )}
    </div>
  )
}

export const RevisionsTab = ({ unit: { application, source } }: { readonly unit: Unit }) =>
  application === undefined ? (
    <Empty {...guides.noRevisions} />
  ) : (
    <Revisions application={application} source={source} />
  )

function Revisions({ application, source }: { readonly application: string; readonly source: string | undefined }) {
  const { revision } = useSearch({ from: '/units/$name' })
  const { value, error } = useView('history', { application, revision, source })
  if (value === undefined) return error ? <ErrorLines lines={error} /> : <Skeleton />
  return (
    <>
      <SectionHead title={`Revisions of ${application}`} detail={source && `The unit is built from ${source}`}>
        <Link className="link" to="/applications/$name" params={{ name: application }}>
          Open the application
        </Link>
      </SectionHead>
      {error && <ErrorLines lines={error} />}
      <History application={application} history={value} open={revision} />
    </>
  )
}

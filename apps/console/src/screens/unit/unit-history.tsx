/** The Events and Revisions tabs. */
import { Link } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { EventList } from '../../ui/event-list.tsx'
import { Empty, SectionHead, Skeleton } from '../../ui/page.tsx'
import { ErrorLines, StatusTag } from '../../ui/status.tsx'
import { TextDiff } from '../../ui/text-diff.tsx'
import { unitRoute } from './route.ts'
import type { Unit } from './unit-links.tsx'

export function EventsTab({ name }: { readonly name: string }) {
  const { value, error } = useView('events', { unit: name, limit: 100 })
  return (
    <div className="unit-events">
      {error && <ErrorLines lines={error} />}
      {value ? <EventList rows={value.rows} /> : !error && <Skeleton />}
      {value?.older && (
        <Link className="link" to="/events" search={{ q: name }}>
          Older events
        </Link>
      )}
    </div>
  )
}

export const RevisionsTab = ({ unit: { application, title } }: { readonly unit: Unit }) =>
  application === undefined ? (
    <Empty title={`${title} is not part of an application`} command="fleetctl apply DIRECTORY">
      The cluster keeps only its current text. Units that are applied from a directory have revisions, and can be rolled
      back.
    </Empty>
  ) : (
    <Revisions application={application} />
  )

function Revisions({ application }: { readonly application: string }) {
  const newest = useView('history', { application }).value?.revisions[0]?.number
  const revision = unitRoute.useSearch().revision ?? newest
  const { value, error } = useView('history', { application, revision })
  if (value === undefined) return error ? <ErrorLines lines={error} /> : <Skeleton />
  const { revisions, changes } = value
  return (
    <>
      <SectionHead title={`Revisions of ${application}`}>
        <Link className="link" to="/applications/$name" params={{ name: application }}>
          Open the application
        </Link>
      </SectionHead>
      <ul className="list unit-revisions">
        {revisions.map(({ number, status, summary, files, failure, age }) => (
          <li key={number}>
            <Link
              className="row"
              from={unitRoute.fullPath}
              search={{ tab: 'revisions', revision: number }}
              aria-expanded={number === revision}
              replace
            >
              <b>{number}</b>
              <span className="truncate">
                {summary} <span className="faint">{files}</span>
              </span>
              <span className="faint end">{age}</span>
              <StatusTag {...status} />
            </Link>
            {number === changes?.revision && (
              <>
                {failure && <ErrorLines lines={[failure]} />}
                {changes.files.map(({ heading, diff }) => (
                  <TextDiff key={heading} title={heading} diff={diff} />
                ))}
                {changes.files.length === 0 && <p className="faint">No file has changed.</p>}
                {changes.omitted > 0 && <p className="faint">{changes.omitted} more files have changed.</p>}
              </>
            )}
          </li>
        ))}
      </ul>
    </>
  )
}

import './event-list.css'
import type { EventRow } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import { timeFormat } from './format-time.ts'
import { Icon } from './icon.tsx'
import { ToneIcon } from './status.tsx'

const timeOfDay = timeFormat({ hour: '2-digit', minute: '2-digit' })
const day = timeFormat({ day: 'numeric', month: 'short' })

/** A timeline of the rows of the view `events`. */
export const EventList = ({ rows }: { readonly rows: readonly EventRow[] }) =>
  rows.length === 0 ? (
    <p className="faint">No events yet.</p>
  ) : (
    <ol className="events">
      {rows.map((row) => (
        <li key={row.key}>
          <EventIcon row={row} />
          <span>
            <EventSubject subject={row.subject} />
            {/* The last word is often a host name, which must not break at its hyphen. */}
            {row.text.slice(0, row.text.lastIndexOf(' ') + 1)}
            <span>{row.text.slice(row.text.lastIndexOf(' ') + 1)}</span>
          </span>
          <time dateTime={new Date(row.atMs).toISOString()} title={new Date(row.atMs).toLocaleString()}>
            {(row.isRecent ? timeOfDay : day)(row.atMs)}
          </time>
          {row.brief && <small title={row.detail}>{row.brief}</small>}
          {row.lastLine && (
            <code className="truncate" title={row.lastLine}>
              {row.lastLine}
            </code>
          )}
          {row.repeats && <small>{`${row.repeats.count} times since ${timeOfDay(row.repeats.sinceMs)}`}</small>}
        </li>
      ))}
    </ol>
  )

/** A person for a request, and otherwise the shape of the tone. */
export const EventIcon = ({ row }: { readonly row: EventRow }) =>
  row.user === undefined ? <ToneIcon tone={row.tone} /> : <Icon name="user" tone="idle" />

/** The subject of an event, as a link while it exists. */
export function EventSubject({ subject: { kind, name, label, exists } }: Pick<EventRow, 'subject'>) {
  if (!exists) return <b>{label}</b>
  return kind === 'machine' ? (
    <Link className="event-subject" to="/machines/$id" params={{ id: name }}>
      {label}
    </Link>
  ) : (
    <Link className="event-subject" to={kind === 'unit' ? '/units/$name' : '/applications/$name'} params={{ name }}>
      {label}
    </Link>
  )
}

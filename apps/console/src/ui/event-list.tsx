import './event-list.css'
import type { EventRow } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import { Icon } from './icon.tsx'
import { ToneIcon } from './status.tsx'

const timeOfDay = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit' })
const day = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' })

/** A timeline of the rows of the view `events`. */
export const EventList = ({ rows }: { readonly rows: readonly EventRow[] }) =>
  rows.length === 0 ? (
    <p className="faint">No events yet.</p>
  ) : (
    <ol className="events">
      {rows.map(({ key, tone, subject, text, detail, lastLine, user, atMs, isRecent, repeats }) => (
        <li key={key}>
          {user === undefined ? <ToneIcon tone={tone} /> : <Icon name="user" tone="idle" />}
          <span>
            <EventSubject subject={subject} />
            {text}
            {detail && <small>{detail}</small>}
            {lastLine && <code>{lastLine}</code>}
            {repeats && <small>{`${repeats.count} times, until ${timeOfDay.format(repeats.lastAtMs)}`}</small>}
          </span>
          <time dateTime={new Date(atMs).toISOString()} title={new Date(atMs).toLocaleString()}>
            {(isRecent ? timeOfDay : day).format(atMs)}
          </time>
        </li>
      ))}
    </ol>
  )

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

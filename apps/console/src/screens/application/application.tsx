import './application.css'
import { getRouteApi, Link } from '@tanstack/react-router'
import { ActionButton } from '../../actions/action-button.tsx'
import { useView } from '../../data/hooks.ts'
import { EventList } from '../../ui/event-list.tsx'
import { Empty, Headline, Page, SectionHead } from '../../ui/page.tsx'
import { Callout, ErrorLines, StatusTag } from '../../ui/status.tsx'
import { Group } from './group.tsx'
import { History } from './history.tsx'

const route = getRouteApi('/applications/$name')

export function ApplicationScreen() {
  const { name } = route.useParams()
  return <Application key={name} name={name} />
}

function Application({ name }: { readonly name: string }) {
  const { revision } = route.useSearch()
  const { value, error } = useView('application', { name })
  const history = useView('history', { application: name, revision })
  const events = useView('events', { application: name, limit: 12 })
  const application = value?.application
  const to = application?.fallback ?? (application?.isSettled ? history.value?.previous : undefined)
  return (
    <Page
      title={name}
      parent={<Link to="/applications">Applications</Link>}
      command={value?.command}
      error={error}
      actions={
        <>
          {to !== undefined && (
            <ActionButton action={{ kind: 'rollback', application: name, to }}>
              {application?.isRolledBack ? 'Stay with' : 'Roll back to'} revision {to}
            </ActionButton>
          )}
          {application?.mayPromote && (
            <ActionButton variant="primary" action={{ kind: 'promote', application: name }}>
              Promote
            </ActionButton>
          )}
        </>
      }
      aside={
        <>
          <SectionHead title="Events">
            <Link className="link" to="/events" search={{ application: name }}>
              All
            </Link>
          </SectionHead>
          {events.error ? <ErrorLines lines={events.error} /> : events.value && <EventList rows={events.value.rows} />}
        </>
      }
    >
      {value && !application && (
        <>
          <Headline>There is no application {name}</Headline>
          <Empty title="It was destroyed, or never applied" command="fleetctl list-apps" />
        </>
      )}
      {application && (
        <>
          <Headline tag={<StatusTag {...application.status} />} detail={application.detail}>
            {application.headline}
          </Headline>
          <div className="application-notes">
            {application.failures.map(({ title, text, log }) => (
              <Callout key={title} tone="failed">
                <p>
                  <b>{title}</b>
                </p>
                <p>{text}</p>
                {log.length > 0 && <pre>{log.join('\n')}</pre>}
              </Callout>
            ))}
            {application.advice && (
              <Callout tone="waiting">
                <p>{application.advice}</p>
              </Callout>
            )}
          </div>
          {application.groups.map((group) => (
            <Group key={group.name} application={name} group={group} />
          ))}
          {application.omittedGroups > 0 && (
            <p className="note">{application.omittedGroups} more groups are not shown.</p>
          )}
          <SectionHead title="History" detail="The cluster keeps the last 20 revisions" />
          {history.error && <ErrorLines lines={history.error} />}
          {history.value && <History application={name} history={history.value} open={revision} />}
        </>
      )}
    </Page>
  )
}

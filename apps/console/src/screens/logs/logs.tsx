/** The log of any unit, template, pattern or application. */
import { getRouteApi, Link } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { Empty, Headline, Page, SectionHead } from '../../ui/page.tsx'
import { LogView } from './log-view.tsx'
import { NameField } from './name-field.tsx'

const route = getRouteApi('/logs')

export function LogsScreen() {
  const { name } = route.useSearch()
  const navigate = route.useNavigate()
  const { value: sources, error } = useView('logSources', { name: undefined })
  return (
    <Page title="Logs" command={name === undefined ? 'fleetctl logs -f NAME' : undefined} error={error}>
      {sources && (
        <>
          <div className="log-headline">
            <Headline detail={name === undefined && 'Lines of all instances and machines are merged by time.'}>
              {name === undefined ? (
                'Choose a log'
              ) : (
                <>
                  <span className="predicate">Log of</span> {name}
                </>
              )}
            </Headline>
            <NameField
              key={name}
              label="Log source"
              value={name}
              suggestions={[...sources.applications, ...sources.units]}
              onChange={(next) => navigate({ search: (search) => ({ ...search, name: next, machine: undefined }) })}
            />
          </div>
          {name === undefined ? (
            <>
              <Sources title="Applications" names={sources.applications} />
              <Sources title="Units and templates" names={sources.units} />
              {sources.units.length === 0 && (
                <Empty
                  title="The cluster has no units"
                  text="The log of a unit that is gone can still be read by its name."
                />
              )}
            </>
          ) : (
            <LogView key={name} name={name} />
          )}
        </>
      )}
    </Page>
  )
}

const Sources = ({ title, names }: { readonly title: string; readonly names: readonly string[] }) =>
  names.length > 0 && (
    <>
      <SectionHead title={title} />
      <div className="log-sources">
        {names.map((name) => (
          <Link key={name} className="button" to="/logs" search={{ name }}>
            <span className="truncate">{name}</span>
          </Link>
        ))}
      </div>
    </>
  )

import './names.css'
import { formatCount, guides, type ValueOf } from '@cluster/cluster-view'
import { Link, useSearch } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { FilteredList } from '../../ui/filter-field.tsx'
import { Empty, Headline, Page } from '../../ui/page.tsx'
import { MachineLink, UnitLink } from '../../ui/row-links.tsx'
import { Callout, StatusTag, ToneIcon } from '../../ui/status.tsx'

export function NamesScreen() {
  const { q } = useSearch({ from: '/names' })
  const { value, error } = useView('names', { q })
  return (
    <Page title="Names" command={value?.command} error={error}>
      {value && (
        <>
          <Headline detail={value.detail}>{value.headline}</Headline>
          {value.total === 0 ? (
            <Empty {...guides.firstName} />
          ) : (
            <FilteredList
              noun="name"
              placeholder="Filter: web app:shop machine:fra-a1"
              value={q}
              shown={value.names.length}
              omitted={value.omitted}
            >
              {value.names.map((name) => (
                <Name key={name.name} {...name} />
              ))}
            </FilteredList>
          )}
        </>
      )}
    </Page>
  )
}

type NameProps = ValueOf<'names'>['names'][number]

const Name = ({ name, application, status, services, conflicts, instances, omitted }: NameProps) => (
  <div className="name">
    <div className="head">
      <h2>{name}</h2>
      <StatusTag {...status} />
      <div className="row end faint">
        {services.length > 0 && <code className="truncate">SRV {services.join(' ')}</code>}
        {application && (
          <Link to="/applications/$name" params={{ name: application }} className="link">
            {application}
          </Link>
        )}
      </div>
    </div>
    {conflicts.map((text) => (
      <Callout key={text} tone="waiting" lines={[text]} />
    ))}
    {instances.length > 0 && (
      <ul className="list name-instances" aria-label={`Instances of ${name}`}>
        {instances.map(({ key, unit, text, machineId, machine, endpoints, status: { tone, word } }) => (
          <li key={key}>
            <ToneIcon tone={tone} />
            <UnitLink name={unit} className="truncate">
              {text}
            </UnitLink>
            <MachineLink id={machineId} className="truncate soft">
              {machine}
            </MachineLink>
            <code className="soft">{endpoints}</code>
            <span data-tone={tone}>{word}</span>
          </li>
        ))}
      </ul>
    )}
    {omitted > 0 && <p className="note">and {formatCount(omitted)} more</p>}
  </div>
)

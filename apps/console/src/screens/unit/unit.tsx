import './unit.css'
import { guides, shortUnitName, type ValueOf } from '@cluster/cluster-view'
import { Link, useNavigate, useParams, useSearch } from '@tanstack/react-router'
import { Tab, TabList, TabPanel, Tabs } from 'react-aria-components'
import { ActionButton } from '../../actions/action-button.tsx'
import { useView } from '../../data/hooks.ts'
import { Icon } from '../../ui/icon.tsx'
import { Empty, Headline, Page, SectionHead } from '../../ui/page.tsx'
import { StatusTag } from '../../ui/status.tsx'
import { useKey } from '../../ui/use-key.ts'
import { UnitAside } from './unit-aside.tsx'
import { EventsTab, RevisionsTab } from './unit-history.tsx'
import type { Unit } from './unit-links.tsx'
import { LogTab } from './unit-log.tsx'
import { useWhy, WhyTab } from './unit-why.tsx'

export function UnitScreen() {
  const { name } = useParams({ from: '/units/$name' })
  // The key drops the previous unit's values, so that its actions are never shown under the new name.
  return <UnitPage key={name} name={name} />
}

const asideWidth = 410
const unitsLink = <Link to="/units">Units</Link>

function UnitPage({ name }: { readonly name: string }) {
  const { value: unit, error } = useView('unit', { name })
  const search = useSearch({ from: '/units/$name' })
  const navigate = useNavigate({ from: '/units/$name' })
  const tabs = (['why', 'log', 'events', 'revisions'] as const).filter(
    (tab) => tab !== 'log' || unit?.kind !== 'template',
  )
  const tab = tabs.find((each) => each === search.tab) ?? 'why'
  const why = useWhy(name, tab === 'why' ? search.machine : undefined)
  const show = (next: string) => next !== tab && navigate({ search: { tab: next === 'why' ? undefined : next } })
  useKey('w', () => show('why'))
  useKey('l', () => show('log'))
  if (unit === undefined || unit.kind === 'unknown') {
    return (
      <Page
        title={shortUnitName(name)}
        parent={unitsLink}
        command={unit?.command}
        error={error}
        asideWidth={unit || tab === 'log' ? undefined : asideWidth}
      >
        {unit && <UnknownUnit unit={unit} />}
      </Page>
    )
  }
  const { title, template, description, status, age } = unit
  return (
    <Page
      title={title}
      parent={
        <>
          {unitsLink}
          {template && <Icon name="right" />}
          {template && (
            <Link to="/units/$name" params={{ name: template.name }}>
              {template.title}
            </Link>
          )}
        </>
      }
      actions={<UnitActions unit={unit} />}
      command={unit.commands[tab]}
      aside={tab !== 'log' && <UnitAside unit={unit} why={unit.kind === 'template' ? undefined : why.value} />}
      asideWidth={asideWidth}
      error={error}
    >
      <Headline tag={status && <StatusTag {...status} age={age} />} detail={description}>
        {title} <span className="predicate">{unit.predicate}</span>
      </Headline>
      <Tabs className="unit-tabs" selectedKey={tab} onSelectionChange={(key) => show(String(key))}>
        <TabList aria-label="About this unit">
          <Tab id="why">{unit.kind === 'template' ? 'Instances' : 'Why'}</Tab>
          {tabs.includes('log') && <Tab id="log">Log</Tab>}
          <Tab id="events">Events</Tab>
          <Tab id="revisions">Revisions</Tab>
        </TabList>
        <TabPanel id="why">
          <WhyTab unit={unit} why={why} />
        </TabPanel>
        <TabPanel id="log">
          <LogTab unit={unit} />
        </TabPanel>
        <TabPanel id="events">
          <EventsTab name={name} />
        </TabPanel>
        <TabPanel id="revisions">
          <RevisionsTab unit={unit} />
        </TabPanel>
      </Tabs>
    </Page>
  )
}

function UnitActions({ unit: { name, actions } }: { readonly unit: Unit }) {
  const units = [name]
  return (
    <div className="unit-actions">
      {actions.edit && (
        <Link className="button" to="/editor" search={{ unit: name }}>
          Edit
        </Link>
      )}
      {actions.start && <ActionButton action={{ kind: 'start', units }}>Start</ActionButton>}
      {actions.restart && <ActionButton action={{ kind: 'restart', units }}>Restart</ActionButton>}
      {actions.move && <ActionButton action={{ kind: 'move', unit: name }}>Move</ActionButton>}
      {actions.stop && <ActionButton action={{ kind: 'stop', units }}>Stop</ActionButton>}
      {actions.destroy && <ActionButton action={{ kind: 'destroy', units }}>Destroy</ActionButton>}
    </div>
  )
}

const UnknownUnit = ({ unit }: { readonly unit: Extract<ValueOf<'unit'>, { kind: 'unknown' }> }) => (
  <>
    <Headline>
      {unit.title} <span className="predicate">is not in this cluster</span>
    </Headline>
    <Empty {...guides.unknownUnit} command={unit.startCommand} />
    {unit.similar.length > 0 && <SectionHead title="Units with similar names" />}
    <div className="chips">
      {unit.similar.map((name) => (
        <Link key={name} className="chip" to="/units/$name" params={{ name }}>
          {shortUnitName(name)}
        </Link>
      ))}
    </div>
    <SectionHead title="Events" />
    <EventsTab name={unit.name} />
  </>
)

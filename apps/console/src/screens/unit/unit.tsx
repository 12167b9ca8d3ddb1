import './unit.css'
import { guides, shortUnitName, type ValueOf } from '@cluster/cluster-view'
import { Link, useNavigate, useParams, useSearch } from '@tanstack/react-router'
import { ActionButton } from '../../actions/action-button.tsx'
import { useView } from '../../data/hooks.ts'
import { Icon } from '../../ui/icon.tsx'
import { Empty, Headline, Page, SectionHead } from '../../ui/page.tsx'
import { StatusTag } from '../../ui/status.tsx'
import { PageTabs } from '../../ui/tabs.tsx'
import { useKey } from '../../ui/use-key.ts'
import { LogView, UnitsUsage } from '../lazy-tabs.ts'
import { UnitAside } from './unit-aside.tsx'
import { EventsTab, RevisionsTab } from './unit-history.tsx'
import type { Unit } from './unit-links.tsx'
import { useWhy, WhyTab } from './unit-why.tsx'

export function UnitScreen() {
  const { name } = useParams({ from: '/units/$name' })
  // The key drops the previous unit's values, so that its actions are never shown under the new name.
  return <UnitPage key={name} name={name} />
}

const tabs = ['why', 'log', 'usage', 'events', 'revisions'] as const
const asideWidth = 410
const unitsLink = <Link to="/units">Units</Link>

function UnitPage({ name }: { readonly name: string }) {
  const { value: unit, error } = useView('unit', { name })
  const search = useSearch({ from: '/units/$name' })
  const navigate = useNavigate({ from: '/units/$name' })
  const tab = tabs.find((each) => each === search.tab) ?? 'why'
  const isWide = tab === 'log' || tab === 'usage'
  const why = useWhy(name, tab === 'why' ? search.machine : undefined)
  const show = (next: string) => next !== tab && navigate({ search: { tab: next === 'why' ? undefined : next } })
  useKey('w', () => show('why'))
  useKey('l', () => show('log'))
  if (unit === undefined || unit.kind === 'unknown') {
    return (
      <Page
        title={shortUnitName(name)}
        parent={unitsLink}
        command={tab === 'log' ? undefined : unit?.command}
        error={error}
        asideWidth={unit || isWide ? undefined : asideWidth}
      >
        {unit && <UnknownUnit unit={unit} tab={tab === 'log' ? tab : 'why'} onTab={show} />}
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
      command={tab === 'log' ? undefined : unit.commands[tab]}
      aside={!isWide && <UnitAside unit={unit} why={unit.kind === 'template' ? undefined : why.value} />}
      asideWidth={asideWidth}
      error={error}
    >
      <Headline tag={status && <StatusTag {...status} age={age} />} detail={description}>
        {title} <span className="predicate">{unit.predicate}</span>
      </Headline>
      <PageTabs
        label="About this unit"
        selected={tab}
        onChange={show}
        tabs={[
          ['why', unit.kind === 'template' ? 'Instances' : 'Why', <WhyTab key="why" unit={unit} why={why} />],
          ['log', 'Log', <LogView key="log" name={unit.argument} />],
          ['usage', 'Usage', <UnitsUsage key="usage" name={unit.argument} />],
          ['events', 'Events', <EventsTab key="events" name={name} />],
          ['revisions', 'Revisions', <RevisionsTab key="revisions" unit={unit} />],
        ]}
      />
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

type UnknownUnitProps = {
  readonly unit: Extract<ValueOf<'unit'>, { kind: 'unknown' }>
  readonly tab: 'why' | 'log'
  readonly onTab: (tab: string) => void
}

/** It may have been destroyed or rolled back, and its machines then still have its log. */
const UnknownUnit = ({ unit, tab, onTab }: UnknownUnitProps) => (
  <>
    <Headline>
      {unit.title} <span className="predicate">is not in this cluster</span>
    </Headline>
    <PageTabs
      label="About this unit"
      selected={tab}
      onChange={onTab}
      tabs={[
        ['why', 'Overview', <UnknownOverview key="why" unit={unit} />],
        ['log', 'Log', <LogView key="log" name={unit.argument} />],
      ]}
    />
  </>
)

const UnknownOverview = ({ unit }: Pick<UnknownUnitProps, 'unit'>) => (
  <>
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

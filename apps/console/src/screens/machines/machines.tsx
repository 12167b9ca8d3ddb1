import './machines.css'
import { guides, type MachineRow } from '@cluster/cluster-view'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { useState } from 'react'
import { useView } from '../../data/hooks.ts'
import { FilterField, StateFilters } from '../../ui/filter-field.tsx'
import { GaugeBar } from '../../ui/gauge.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Empty, Headline, Page } from '../../ui/page.tsx'
import { SelectionBar, useSelection } from '../../ui/selection.tsx'
import { ToneIcon } from '../../ui/status.tsx'
import { type Column, firstWindow, VirtualTable } from '../../ui/virtual-table.tsx'
import { MachineActionButtons } from './machine-actions.tsx'

const faint = (text: string) => <span className="truncate faint">{text}</span>

const gaugeOf =
  (name: string) =>
  ({ gauges }: MachineRow) => <GaugeBar gauge={gauges.find((gauge) => gauge.name === name)} />

const columns: readonly Column<MachineRow>[] = [
  {
    title: 'Machine',
    width: 'minmax(96px, 0.8fr)',
    narrowWidth: 'minmax(0, 1fr)',
    sortKey: 'name',
    cell: ({ id, label }) => (
      <Link to="/machines/$id" params={{ id }} tabIndex={-1} className="truncate">
        <b>{label}</b>
      </Link>
    ),
  },
  {
    title: 'State',
    width: 'minmax(110px, 146px)',
    narrowWidth: '100px',
    sortKey: 'state',
    cell: ({ status: { tone, word }, age }) => (
      <span className="machines-state" data-tone={tone}>
        <ToneIcon tone={tone} />
        {word}
        {age && <time className="faint">{age}</time>}
      </span>
    ),
  },
  {
    title: 'Units',
    width: 'minmax(60px, 124px)',
    narrowWidth: '52px',
    sortKey: 'units',
    cell: ({ units, trouble }) => (
      <>
        <span className="machines-count">{units}</span>
        {trouble && (
          <span className="machines-state" data-tone={trouble.tone}>
            <Icon name={trouble.tone} />
            <span>{trouble.word}</span>
          </span>
        )}
      </>
    ),
  },
  {
    title: 'Memory reserved',
    width: 'minmax(70px, 164px)',
    narrowWidth: '72px',
    sortKey: 'memory',
    cell: gaugeOf('memory'),
  },
  { title: 'CPU reserved', width: 'minmax(70px, 168px)', sortKey: 'cpu', cell: gaugeOf('cpu') },
  {
    title: 'Metadata',
    width: 'minmax(0, 2fr)',
    cell: ({ metadata }) => <span className="truncate soft">{metadata}</span>,
  },
  { title: 'Address', width: 'minmax(0, 104px)', cell: ({ address }) => faint(address) },
  { title: 'Role', width: 'minmax(0, 68px)', cell: ({ role }) => faint(role) },
  { title: 'Version', width: 'minmax(0, 68px)', cell: ({ version }) => faint(version) },
]

export function MachinesScreen() {
  const { q, sort = 'name' } = useSearch({ from: '/machines' })
  const navigate = useNavigate({ from: '/machines' })
  const [window, setWindow] = useState(firstWindow)
  const { selected, clear, toggle } = useSelection()
  const { value, error, isPending } = useView('machines', { filter: q, sort, selected: [...selected], window })
  const update = (change: Partial<Record<'q' | 'sort', string | undefined>>) =>
    navigate({ search: (search) => ({ ...search, ...change }), state: true, replace: true })
  const setFilter = (text: string | undefined) => update({ q: text })
  const chosen = value?.matching.filter((id) => selected.has(id)).length ?? 0
  // Until the worker has answered, the actions may be those of an earlier selection.
  const isSelectionStale = isPending && value?.selection.ids.join() !== [...selected].join()
  return (
    <Page title="Machines" command="fleetctl list-machines" error={error}>
      {value && (
        <>
          <Headline detail="Open a machine to see what runs on it, or select machines to cordon, drain or reboot them.">
            {value.headline}
          </Headline>
          <div className="list-tools">
            <FilterField
              label="Filter the machines"
              placeholder="Filter: fra-* zone=b state:lost unit:web@*"
              value={q}
              onChange={setFilter}
            />
            <StateFilters states={value.states} value={q} onChange={setFilter} />
          </div>
          {value.list.total === 0 ? (
            <Empty {...guides.machineFilter} />
          ) : (
            <VirtualTable
              label="Machines"
              columns={columns}
              list={value.list}
              onWindow={setWindow}
              onOpen={({ id }) => navigate({ to: '/machines/$id', params: { id } })}
              sort={{ by: sort, onChange: (by) => update({ sort: by === 'name' ? undefined : by }) }}
              selection={{
                stateOf: ({ id }) => selected.has(id),
                toggle: ({ id }) => toggle([id]),
                all: {
                  state: chosen > 0 && (chosen === value.matching.length || 'mixed'),
                  toggle: () => toggle(value.matching),
                },
              }}
            />
          )}
          {selected.size > 0 && (
            <SelectionBar text={value.selection.text} onClear={clear}>
              <div className="row" inert={isSelectionStale}>
                <MachineActionButtons actions={value.selection.actions} />
              </div>
            </SelectionBar>
          )}
          {value.isAlone && (
            <div className="machines-hint">
              <Empty {...guides.secondMachine} />
            </div>
          )}
        </>
      )}
    </Page>
  )
}

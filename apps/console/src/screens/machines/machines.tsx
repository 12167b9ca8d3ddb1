import './machines.css'
import type { MachineRow } from '@cluster/cluster-view'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { useState } from 'react'
import { useView } from '../../data/hooks.ts'
import { FilterField } from '../../ui/filter-field.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Empty, Headline, Page } from '../../ui/page.tsx'
import { ToneIcon } from '../../ui/status.tsx'
import { type Column, firstWindow, VirtualTable } from '../../ui/virtual-table.tsx'
import { MachineActionButtons } from './machine-actions.tsx'

const faint = (text: string) => <span className="truncate faint">{text}</span>

const columns: readonly Column<MachineRow>[] = [
  {
    title: 'Machine',
    width: 'minmax(110px, 1.2fr)',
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
    width: '170px',
    narrowWidth: '112px',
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
    width: '150px',
    narrowWidth: '76px',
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
    title: 'Metadata',
    width: 'minmax(0, 2fr)',
    cell: ({ metadata }) => <span className="truncate soft">{metadata}</span>,
  },
  { title: 'Address', width: 'minmax(0, 130px)', cell: ({ address }) => faint(address) },
  { title: 'Role', width: 'minmax(0, 80px)', cell: ({ role }) => faint(role) },
  { title: 'Version', width: 'minmax(0, 80px)', cell: ({ version }) => faint(version) },
]

export function MachinesScreen() {
  const { q, sort = 'name', selected: selectedParam = '' } = useSearch({ from: '/machines' })
  const navigate = useNavigate({ from: '/machines' })
  const [window, setWindow] = useState(firstWindow)
  const selected = new Set(selectedParam.split(',').filter(Boolean))
  const { value, error, isPending } = useView('machines', { filter: q, sort, selected: [...selected], window })
  const update = (change: Partial<Record<'q' | 'sort' | 'selected', string | undefined>>) =>
    navigate({ search: (search) => ({ ...search, ...change }), replace: true })
  const select = (ids: readonly string[]) => update({ selected: ids.map((id) => `${id},`).join('') || undefined })
  const chosen = value?.matching.filter((id) => selected.has(id)).length ?? 0
  // Until the worker has answered, the actions may be those of an earlier selection.
  const isSelectionStale = isPending && value?.selection.ids.join() !== [...selected].join()
  return (
    <Page title="Machines" command="fleetctl list-machines" error={error}>
      {value && (
        <>
          <Headline detail="Open a machine to see what runs on it, or select machines to cordon or drain them.">
            {value.headline}
          </Headline>
          <div className="machines-bar">
            <FilterField
              label="Filter the machines"
              placeholder="Filter: fra-* zone=b state:lost unit:web@*"
              value={q}
              onChange={(text) => update({ q: text })}
            />
            {selected.size > 0 ? (
              <div className="row end" inert={isSelectionStale}>
                <span className="soft">{value.selection.text}</span>
                <button type="button" className="button quiet" onClick={() => select([])}>
                  Clear
                </button>
                <MachineActionButtons actions={value.selection.actions} />
              </div>
            ) : (
              <div className="chips end">
                {value.states.map(({ tone, word, filter }) => (
                  <Link key={filter} to="/machines" search={{ q: filter }} className="chip" data-tone={tone}>
                    <Icon name={tone} />
                    {word}
                  </Link>
                ))}
              </div>
            )}
          </div>
          {value.list.total === 0 ? (
            <Empty title="No machine matches">
              A filter takes parts of names, metadata such as zone=b, and the fields state:, role:, version:, unit: and
              id:.
            </Empty>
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
                toggle: ({ id }) => select(selected.delete(id) ? [...selected] : [...selected.add(id)]),
                all: {
                  state: chosen > 0 && (chosen === value.matching.length || 'mixed'),
                  toggle: () => select(chosen === value.matching.length ? [] : value.matching),
                },
              }}
            />
          )}
          {value.isAlone && (
            <div className="machines-hint">
              <Empty title="Add a second machine" command="fleetctl token create">
                This command prints a line to paste on the new machine.
              </Empty>
            </div>
          )}
        </>
      )}
    </Page>
  )
}

import './units.css'
import { formatCount, type UnitRow } from '@cluster/cluster-view'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { useMemo, useState } from 'react'
import { ActionButton } from '../../actions/action-button.tsx'
import { useClient, useView } from '../../data/hooks.ts'
import { FilterField } from '../../ui/filter-field.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Empty, Headline, Page } from '../../ui/page.tsx'
import { StatusTag, ToneIcon } from '../../ui/status.tsx'
import { useKey } from '../../ui/use-key.ts'
import { type Column, firstWindow, VirtualTable } from '../../ui/virtual-table.tsx'

const splitNames = (text: string | undefined): readonly string[] => text?.split(',') ?? []

/** Removes the names from a list in the address if it has them all, and adds them otherwise. */
function toggleNames(text: string | undefined, names: readonly string[]): string | undefined {
  const all = new Set(splitNames(text))
  if (names.every((name) => all.has(name))) for (const name of names) all.delete(name)
  else for (const name of names) all.add(name)
  return [...all].join(',') || undefined
}

const selectionActions = [
  ['start', 'Start'],
  ['restart', 'Restart'],
  ['stop', 'Stop'],
  ['destroy', 'Destroy'],
] as const

export function UnitsScreen() {
  const search = useSearch({ from: '/units' })
  const { q, sort = 'name' } = search
  const navigate = useNavigate({ from: '/units' })
  const client = useClient()
  const [window, setWindow] = useState(firstWindow)
  const selected = useMemo(() => new Set(splitNames(search.selected)), [search.selected])
  const { value, error } = useView('units', { q, sort, toggled: splitNames(search.toggled), window })
  const { value: selection, isPending: isSelectionStale } = useView('unitSelection', { q, names: [...selected] })
  const { value: activity } = useView('activity', undefined)
  const columns = useMemo(() => {
    const asked = activity?.flatMap(({ tone, action }) =>
      tone === 'progress' && 'units' in action ? action.units : [],
    )
    return columnsFor(new Set(asked))
  }, [activity])

  const change = (update: (before: typeof search) => typeof search): void =>
    void navigate({ search: (before) => ({ ...before, ...update(before) }), replace: true, resetScroll: false })
  const setFilter = (next: string | undefined): void => change(() => ({ q: next, toggled: undefined }))
  const clearSelection = (): void => change(() => ({ selected: undefined }))
  const toggleSelection = (names: readonly string[]): void =>
    change((before) => ({ selected: toggleNames(before.selected, names) }))
  // The address gets the names that match now, so that a unit that matches later is not selected unseen.
  const toggleMatching = (group?: string): void => {
    const unsubscribe = client.subscribe('unitNames', { q, group }, (update) => {
      unsubscribe()
      if ('value' in update) toggleSelection(update.value)
    })
  }
  const fold = ({ name }: UnitRow): void => change((before) => ({ toggled: toggleNames(before.toggled, [name]) }))
  const show = (name: string, tab?: string): void =>
    void navigate({ to: '/units/$name', params: { name }, search: { tab } })
  useKey('Escape', clearSelection)

  const startLink = (
    <Link to="/editor" className="button">
      <Icon name="plus" />
      Start a unit
    </Link>
  )
  const isEmpty = value?.list.total === 0
  return (
    <Page title="Units" command={value?.command} error={error} actions={startLink}>
      {value && (
        <>
          <Headline>{value.headline}</Headline>
          {(!isEmpty || q !== undefined) && (
            <div className="list-tools">
              <FilterField
                label="Filter the units"
                placeholder="web@* state:failed zone=b"
                value={q}
                onChange={setFilter}
              />
              <div className="chips end">
                {value.states.map(({ tone, word, count, term }) => (
                  <button
                    key={term}
                    type="button"
                    className="chip units-state"
                    data-tone={tone}
                    aria-pressed={q === term}
                    onClick={() => setFilter(q === term ? undefined : term)}
                  >
                    <Icon name={tone} />
                    {word} <b>{formatCount(count)}</b>
                  </button>
                ))}
              </div>
            </div>
          )}
          {isEmpty && q === undefined && (
            <Empty title="Start the first unit" command="fleetctl start hello.service">
              A unit is a systemd unit file that the cluster keeps running on one of its machines. Write one with “Start
              a unit”, or start a file from your computer.
            </Empty>
          )}
          {isEmpty && q !== undefined && <FilterHelp />}
          {!isEmpty && (
            <VirtualTable
              label="Units"
              columns={columns}
              list={value.list}
              onWindow={setWindow}
              onOpen={(row) => (row.kind === 'group' ? fold(row) : show(row.name))}
              keys={{
                w: ({ worst }) => show(worst),
                l: ({ worst }) => show(worst, 'log'),
                ArrowRight: (row) => row.isExpanded === false && fold(row),
                ArrowLeft: (row) => row.isExpanded === true && fold(row),
              }}
              selection={{
                stateOf: ({ kind, name }) =>
                  kind === 'group'
                    ? (selection?.groups.find((group) => group.name === name)?.state ?? false)
                    : selected.has(name),
                toggle: ({ kind, name }) => (kind === 'group' ? toggleMatching(name) : toggleSelection([name])),
                all: { state: selection?.all ?? false, toggle: () => toggleMatching() },
              }}
              sort={{ by: sort, onChange: (by) => change(() => ({ sort: by === 'name' ? undefined : by })) }}
              nesting={({ kind, isExpanded }) => ({ level: kind === 'instance' ? 2 : 1, isExpanded })}
            />
          )}
          {selection && selection.units.length > 0 && (
            <section className="units-selection" aria-label="Selection">
              <b>{selection.text}</b>
              <div className="row end">
                {selectionActions.map(([kind, title]) => (
                  // Until the worker has answered, these are the units of an earlier selection.
                  <ActionButton key={kind} action={{ kind, units: selection.units }} isDisabled={isSelectionStale}>
                    {title}
                  </ActionButton>
                ))}
                <button
                  type="button"
                  className="button quiet"
                  aria-label="Clear the selection"
                  onClick={clearSelection}
                >
                  <Icon name="close" />
                </button>
              </div>
            </section>
          )}
        </>
      )}
    </Page>
  )
}

/** @param asked the units for which a change was sent that the cluster does not show yet */
const columnsFor = (asked: ReadonlySet<string>): readonly Column<UnitRow>[] => [
  {
    title: 'Unit',
    sortKey: 'name',
    width: 'minmax(130px, 3fr)',
    narrowWidth: 'minmax(0, 5fr)',
    cell: ({ kind, name, title, note, isExpanded }) => (
      <>
        <span className="units-fold" data-kind={kind}>
          {kind === 'group' && <Icon name={isExpanded ? 'down' : 'right'} />}
        </span>
        {kind === 'group' ? (
          <b className="truncate">{title}</b>
        ) : (
          <Link to="/units/$name" params={{ name }} tabIndex={-1} className="truncate" title={name}>
            {kind === 'unit' ? <b>{title}</b> : title}
          </Link>
        )}
        <span className="units-note truncate">{note}</span>
      </>
    ),
  },
  {
    title: 'State',
    sortKey: 'state',
    width: 'minmax(130px, 4fr)',
    narrowWidth: 'minmax(0, 5fr)',
    cell: ({ name, status: { tone, word }, share, reason }) => (
      <>
        <ToneIcon tone={tone} />
        <span data-tone={tone}>
          {word}
          {share && `: ${share}`}
        </span>
        {asked.has(name) && <StatusTag tone="progress" word="Asked" />}
        <span className="units-note truncate" title={reason}>
          {reason}
        </span>
      </>
    ),
  },
  {
    title: 'Machine',
    sortKey: 'machine',
    width: 'minmax(80px, 1.5fr)',
    cell: ({ machine }) =>
      machine?.id === undefined ? (
        <span className="faint truncate">{machine?.label}</span>
      ) : (
        <Link to="/machines/$id" params={{ id: machine.id }} tabIndex={-1} className="soft truncate">
          {machine.label}
        </Link>
      ),
  },
  {
    title: 'Application',
    sortKey: 'application',
    width: 'minmax(0, 1.4fr)',
    cell: ({ application: name }) =>
      name && (
        <Link to="/applications/$name" params={{ name }} tabIndex={-1} className="soft truncate">
          {name}
        </Link>
      ),
  },
  {
    title: 'Uptime',
    sortKey: 'uptime',
    width: 'minmax(0, 76px)',
    isNumeric: true,
    cell: ({ uptime }) => <span className="soft">{uptime}</span>,
  },
  {
    title: 'Restarts',
    sortKey: 'restarts',
    width: 'minmax(0, 84px)',
    isNumeric: true,
    cell: ({ restarts }) => (restarts === 0 ? <span className="faint">0</span> : <b>{formatCount(restarts)}</b>),
  },
]

const filterExamples = [
  ['web', 'has this in its name'],
  ['web@*', 'has a name like this'],
  ['state:failed,waiting', 'is in one of these states'],
  ['app:shop', 'belongs to this application'],
  ['machine:fra-a1', 'is on this machine'],
  ['zone=b', 'is on a machine with this metadata'],
  ['-state:running', 'is not in this state'],
] as const

const FilterHelp = () => (
  <div className="empty">
    <b>A unit is shown if every term holds</b>
    <dl className="units-help">
      {filterExamples.map(([term, meaning]) => (
        <div key={term}>
          <dt>
            <code>{term}</code>
          </dt>
          <dd>{meaning}</dd>
        </div>
      ))}
    </dl>
  </div>
)

import './units.css'
import { formatCount, guides, type UnitRow, unitFilterExamples } from '@cluster/cluster-view'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { useMemo, useState } from 'react'
import { ActionButton } from '../../actions/action-button.tsx'
import { useClient, useView } from '../../data/hooks.ts'
import { FilterField, StateFilters } from '../../ui/filter-field.tsx'
import { Icon } from '../../ui/icon.tsx'
import { LongName } from '../../ui/long-name.tsx'
import { Empty, Headline, Page } from '../../ui/page.tsx'
import { MachineLink, UnitLink } from '../../ui/row-links.tsx'
import { SelectionBar, useSelection } from '../../ui/selection.tsx'
import { StatusTag, ToneIcon } from '../../ui/status.tsx'
import { type Column, firstWindow, VirtualTable } from '../../ui/virtual-table.tsx'

const splitNames = (text: string | undefined): readonly string[] => text?.split(',') ?? []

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
  const { selected, clear: clearSelection, toggle: toggleSelection } = useSelection()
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
    void navigate({
      search: (before) => ({ ...before, ...update(before) }),
      state: true,
      replace: true,
      resetScroll: false,
    })
  const setFilter = (next: string | undefined): void => change(() => ({ q: next, toggled: undefined }))
  // The selection gets the names that match now, so that a unit that matches later is not selected unseen.
  const toggleMatching = (group?: string): void => {
    const unsubscribe = client.subscribe('unitNames', { q, group }, (update) => {
      unsubscribe()
      if ('value' in update) toggleSelection(update.value)
    })
  }
  const fold = ({ name }: UnitRow): void =>
    change(({ toggled }) => {
      const names = new Set(splitNames(toggled))
      if (!names.delete(name)) names.add(name)
      return { toggled: [...names].join(',') || undefined }
    })
  const show = (name: string, tab?: string): void =>
    void navigate({ to: '/units/$name', params: { name }, search: { tab } })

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
          <Headline
            detail={
              (!isEmpty || q !== undefined) &&
              'Open a unit to see why it is where it is, or select units to start or stop them.'
            }
          >
            {value.headline}
          </Headline>
          {(!isEmpty || q !== undefined) && (
            <div className="list-tools">
              <FilterField
                label="Filter the units"
                placeholder="Filter: web@* state:failed zone=b"
                value={q}
                onChange={setFilter}
              />
              <StateFilters states={value.states} value={q} onChange={setFilter} />
            </div>
          )}
          {isEmpty && q === undefined && <Empty {...guides.firstUnit} />}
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
                l: ({ name }) => show(name, 'log'),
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
            <SelectionBar text={selection.text} onClear={clearSelection}>
              {selectionActions.map(([kind, title]) => {
                const units = kind === 'start' || kind === 'restart' ? selection.toRun : selection.units
                return (
                  // Until the worker has answered, these are the units of an earlier selection.
                  <ActionButton key={kind} action={{ kind, units }} isDisabled={isSelectionStale || units.length === 0}>
                    {title}
                  </ActionButton>
                )
              })}
            </SelectionBar>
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
          <UnitLink name={name} tabIndex={-1} className="truncate" title={name}>
            {kind === 'unit' ? (
              <b>
                <LongName name={title} />
              </b>
            ) : (
              <LongName name={title} />
            )}
          </UnitLink>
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
        {asked.has(name) && <StatusTag tone="progress" word="Requested" />}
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
        <MachineLink id={machine.id} tabIndex={-1} className="soft truncate">
          {machine.label}
        </MachineLink>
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

const FilterHelp = () => (
  <div className="empty">
    <b>A unit is shown if it matches every term</b>
    <dl className="units-help">
      {unitFilterExamples.map(([term, meaning]) => (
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

/**
 * A grid for the value of a `listView`. It draws only the rows in sight, and holds their order while the pointer or the
 * focus is in it.
 *
 *     const [window, setWindow] = useState(firstWindow)
 *     const { value } = useView('machines', { q, window })
 *     <VirtualTable label="Machines" columns={columns} list={value.list} onWindow={setWindow} onOpen={…} />
 */
import './virtual-table.css'
import type { ListPage, ListWindow } from '@cluster/cluster-view'
import { useVirtualizer } from '@tanstack/react-virtual'
import {
  type CSSProperties,
  type KeyboardEvent,
  type MouseEvent,
  type ReactNode,
  useEffect,
  useId,
  useMemo,
  useRef,
  useState,
} from 'react'
import { Icon } from './icon.tsx'
import { isShortcut, useKey } from './use-key.ts'

export type Column<Row> = {
  readonly title: string
  /** A grid track: `120px`, `minmax(0, 2fr)`. */
  readonly width: string
  /** The track on a phone. Without one, the column is hidden there. */
  readonly narrowWidth?: string
  readonly isNumeric?: boolean
  /** Makes the column sortable: the name that `sort` has for it. */
  readonly sortKey?: string
  /** Links in a cell take `tabIndex={-1}`, because the grid is one tab stop. */
  readonly cell: (row: Row) => ReactNode
}

type VirtualTableProps<Row> = {
  readonly label: string
  readonly columns: readonly Column<Row>[]
  readonly list: ListPage<Row>
  /** Must keep its identity, as the setter of a state does. */
  readonly onWindow: (window: ListWindow) => void
  /** Enter, or a click. */
  readonly onOpen: (row: Row) => void
  /** More keys for the row under the cursor, by `KeyboardEvent.key`. */
  readonly keys?: Readonly<Record<string, (row: Row) => void>>
  /** Adds check boxes, which Space and `x` toggle. The screen keeps the selected names in its address. */
  readonly selection?: {
    readonly stateOf: (row: Row) => boolean | 'mixed'
    readonly toggle: (row: Row) => void
    /** The check box of the header, and Ctrl-A. */
    readonly all?: { readonly state: boolean | 'mixed'; readonly toggle: () => void }
  }
  /** `by` is a `sortKey`, with a leading `-` for the reverse order. */
  readonly sort?: { readonly by: string; readonly onChange: (by: string) => void }
  /** Makes it a tree: the depth of a row from 1, and for a parent whether its children are shown. */
  readonly nesting?: (row: Row) => { readonly level: number; readonly isExpanded?: boolean | undefined }
}

const rowHeight = 36
const headerHeight = 32
/** The window moves in steps of this many rows, and reaches at least as far beyond the rows in sight. */
const step = 20

/** The window to ask for before the table has measured itself. */
export const firstWindow: ListWindow = { start: 0, end: 3 * step, isHeld: false }

// biome-ignore-start lint/a11y/useSemanticElements: the rows of a <table> cannot be positioned
// biome-ignore-start lint/a11y/useFocusableInteractive: the grid has the focus, and names its active descendant
// biome-ignore-start lint/a11y/useKeyWithClickEvents: the grid handles the keys of its rows
export function VirtualTable<Row>(props: VirtualTableProps<Row>) {
  const { label, columns, list, onWindow, onOpen, keys, selection, sort, nesting } = props
  const id = useId()
  const grid = useRef<HTMLDivElement>(null)
  const [hasPointer, setHasPointer] = useState(false)
  const [hasFocus, setHasFocus] = useState(false)
  const virtualizer = useVirtualizer({
    count: list.total,
    getScrollElement: () => grid.current,
    estimateSize: () => rowHeight,
    overscan: 4,
    scrollMargin: headerHeight,
    scrollPaddingStart: headerHeight,
    useFlushSync: false,
  })
  const items = virtualizer.getVirtualItems()
  const start = Math.max(0, Math.floor((items[0]?.index ?? 0) / step) - 1) * step
  const end = Math.max(firstWindow.end, (Math.ceil((items.at(-1)?.index ?? 0) / step) + 1) * step)
  const isHeld = hasPointer || hasFocus
  useEffect(() => onWindow({ start, end, isHeld }), [onWindow, start, end, isHeld])
  useEffect(() => () => onWindow(firstWindow), [onWindow])

  // The cursor follows its row's name. The index serves while that row is not loaded.
  const [place, setPlace] = useState<{ readonly index: number; readonly key?: string | undefined }>({ index: 0 })
  const entryAt = (index: number) => list.rows[index - list.start]
  const found = list.rows.findIndex(({ key }) => key === place.key)
  const cursor = found === -1 ? Math.min(place.index, list.total - 1) : list.start + found
  const placeAt = (index: number): void => setPlace({ index, key: entryAt(index)?.key })
  const moveTo = (wanted: number): void => {
    const index = Math.max(0, Math.min(wanted, list.total - 1))
    placeAt(index)
    virtualizer.scrollToIndex(index)
  }
  const enter = (): void => {
    grid.current?.focus()
    moveTo(cursor)
  }
  useKey('j', enter)
  useKey('k', enter)

  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.target !== grid.current) return
    const { key } = event
    const row = entryAt(cursor)?.row
    const page = Math.max(1, Math.floor(event.currentTarget.clientHeight / rowHeight) - 2)
    const moves = { j: 1, ArrowDown: 1, k: -1, ArrowUp: -1, PageDown: page, PageUp: -page }
    const move = { ...moves, Home: -list.total, End: list.total }[key]
    const toggles = selection && { ' ': selection.toggle, x: selection.toggle }
    const action = { Enter: onOpen, ...toggles, ...keys }[key]
    if (key === 'a' && (event.ctrlKey || event.metaKey) && selection?.all) selection.all.toggle()
    else if (!isShortcut(event.nativeEvent)) return
    else if (move !== undefined) moveTo(cursor + move)
    else if (action === undefined) return
    else if (row !== undefined) {
      moveTo(cursor)
      action(row)
    }
    event.preventDefault()
  }
  const onRowClick = ({ target }: MouseEvent, index: number, row: Row | undefined): void => {
    placeAt(index)
    const isOwnControl = target instanceof Element && target.closest('a, button, label') !== null
    if (row !== undefined && !isOwnControl && getSelection()?.isCollapsed !== false) onOpen(row)
  }

  const tracks = (widths: readonly (string | undefined)[]) => [selection && '36px', ...widths].join(' ')
  const style = {
    '--tracks': tracks(columns.map(({ width }) => width)),
    '--narrow-tracks': tracks(columns.map(({ narrowWidth }) => narrowWidth)),
    '--row-height': `${rowHeight}px`,
    '--header-height': `${headerHeight}px`,
  } as CSSProperties
  const gridRole = {
    role: nesting ? 'treegrid' : 'grid',
    tabIndex: 0,
    'aria-label': label,
    'aria-rowcount': list.total + 1,
    'aria-multiselectable': selection && true,
    'aria-activedescendant': items.some(({ index }) => index === cursor) ? `${id}${cursor}` : undefined,
    onKeyDown,
    onFocus: () => setHasFocus(true),
    onBlur: () => setHasFocus(false),
  }
  return (
    <div className="table-frame">
      <div
        ref={grid}
        className="table"
        style={style}
        {...gridRole}
        onPointerEnter={() => setHasPointer(true)}
        onPointerLeave={() => setHasPointer(false)}
      >
        <div className="table-row table-header" role="row" aria-rowindex={1}>
          {selection && (
            <div className="table-check" role="columnheader" aria-label="Selection">
              {selection.all && <Check label="Select all" {...selection.all} />}
            </div>
          )}
          {columns.map((column) => {
            const { title, sortKey } = column
            const order =
              sort?.by === `${sortKey}` ? 'ascending' : sort?.by === `-${sortKey}` ? 'descending' : undefined
            const isNextReversed = order === undefined ? column.isNumeric : order === 'ascending'
            return (
              <div key={title} className={cellClass(column)} role="columnheader" aria-sort={order}>
                {sort && sortKey !== undefined ? (
                  <button type="button" onClick={() => sort.onChange(isNextReversed ? `-${sortKey}` : sortKey)}>
                    {title}
                    {order && <Icon name="down" />}
                  </button>
                ) : (
                  title
                )}
              </div>
            )
          })}
        </div>
        <div className="table-body" role="rowgroup" style={{ height: virtualizer.getTotalSize() }}>
          {items.map(({ index }) => {
            const { key, row } = entryAt(index) ?? {}
            const place = row === undefined ? undefined : nesting?.(row)
            const state = row === undefined ? undefined : selection?.stateOf(row)
            return (
              <div
                key={key ?? index}
                id={`${id}${index}`}
                className="table-row"
                style={{ top: index * rowHeight }}
                role="row"
                aria-rowindex={index + 2}
                aria-level={place?.level}
                aria-expanded={place?.isExpanded}
                aria-selected={selection && state === true}
                data-cursor={index === cursor || undefined}
                onClick={(event) => onRowClick(event, index, row)}
              >
                {row === undefined ? (
                  <div className="table-cell table-absent" role="gridcell">
                    <span className="truncate">{key === undefined ? 'Loading…' : `${key} no longer exists`}</span>
                  </div>
                ) : (
                  <>
                    {selection && (
                      <div className="table-check" role="gridcell">
                        <Check label={`Select ${key}`} state={state ?? false} toggle={() => selection.toggle(row)} />
                      </div>
                    )}
                    <Cells columns={columns} row={row} />
                  </>
                )}
              </div>
            )
          })}
        </div>
      </div>
      {list.isOutdated && <p className="table-held">The rows keep their order until you leave the list</p>}
    </div>
  )
}

const cellClass = ({ narrowWidth, isNumeric }: Column<never>): string =>
  `table-cell${narrowWidth === undefined ? ' wide' : ''}${isNumeric ? ' numeric' : ''}`

/** Scrolling and each update from the worker render the table again. Most rows are the same then, and links are costly. */
function Cells<Row>({ columns, row }: { readonly columns: readonly Column<Row>[]; readonly row: Row }) {
  const json = JSON.stringify(row)
  return useMemo(
    () =>
      columns.map((column) => (
        <div key={column.title} className={cellClass(column)} role="gridcell">
          {column.cell(JSON.parse(json))}
        </div>
      )),
    [columns, json],
  )
}
// biome-ignore-end lint/a11y/useSemanticElements: see above
// biome-ignore-end lint/a11y/useFocusableInteractive: see above
// biome-ignore-end lint/a11y/useKeyWithClickEvents: see above

type CheckProps = { readonly label: string; readonly state: boolean | 'mixed'; readonly toggle: () => void }

const Check = ({ label, state, toggle }: CheckProps) => (
  <label>
    <input
      ref={(input) => {
        if (input !== null) input.indeterminate = state === 'mixed'
      }}
      type="checkbox"
      tabIndex={-1}
      aria-label={label}
      checked={state === true}
      onChange={toggle}
      // The row may leave the page while it is scrolled away, and the focus must not go with it.
      onFocus={({ target }) => target.closest<HTMLElement>('.table')?.focus()}
    />
  </label>
)

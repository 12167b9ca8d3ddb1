/** The lines of a log. Only those in sight are drawn, and new ones are followed only while the reader is at the end. */
import { formatCount, type LogBuffer, type LogRow } from '@cluster/cluster-view'
import { useVirtualizer } from '@tanstack/react-virtual'
import {
  type CSSProperties,
  type KeyboardEvent,
  memo,
  type SyntheticEvent,
  useCallback,
  useEffect,
  useLayoutEffect,
  useMemo,
  useRef,
  useState,
} from 'react'
import { timeFormat } from '../../ui/format-time.ts'
import { Icon } from '../../ui/icon.tsx'
import { LongName } from '../../ui/long-name.tsx'
import { isShortcut } from '../../ui/use-key.ts'
import { Spans } from './log-spans.tsx'

type LogRowsProps = {
  readonly log: LogBuffer
  /** The text to highlight. */
  readonly grep: string | undefined
  readonly isWrapped: boolean
  /** Asks for the lines up to this time. */
  readonly onEarlier: (untilMs: number) => void
}

const rowHeight = 20

export function LogRows({ log, grep, isWrapped, onEarlier }: LogRowsProps) {
  const scroller = useRef<HTMLDivElement>(null)
  /** The log at the moment when the reader left the end. It stays on the screen, so that a flood cannot push it away. */
  const [held, setHeld] = useState<LogBuffer>()
  const { rows, dropped, hasEarlier, hasSeveralUnits = false } = held ?? log
  const virtualizer = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    getItemKey: useCallback((index: number) => dropped + index, [dropped]),
    estimateSize: () => rowHeight,
    paddingStart: hasEarlier ? 44 : 6,
    paddingEnd: 6,
    overscan: 8,
  })
  const height = virtualizer.getTotalSize()
  /** Where this component has last put the scroller. Only the reader moves it up from there. */
  const pinnedTop = useRef(0)
  // The heights of wrapped rows become known after they are drawn, so this runs after every render.
  useLayoutEffect(() => {
    const element = scroller.current
    if (element === null || held !== undefined) return
    element.scrollTop = element.scrollHeight
    pinnedTop.current = element.scrollTop
  })
  // The virtualizer never forgets the height of a row, and a log may be followed for days.
  useEffect(() => {
    for (const key of virtualizer.itemSizeCache.keys()) if (Number(key) < dropped) virtualizer.itemSizeCache.delete(key)
  }, [virtualizer, dropped])
  const { widths, hasSeveralMachines, hasSeveralDays } = useMemo(() => measure(rows), [rows])
  const unseen = log.dropped + log.rows.length - dropped - rows.length
  const onScroll = ({ currentTarget: { scrollHeight, scrollTop, clientHeight } }: SyntheticEvent): void => {
    const isAtEnd = scrollHeight - scrollTop - clientHeight < rowHeight / 2
    if (isAtEnd) setHeld(undefined)
    else if (held === undefined && scrollTop < pinnedTop.current - 2) setHeld(log)
  }
  // The browser animates Home and End over a distance, so it misses the edge if the rows change on the way.
  const onKeyDown = (event: KeyboardEvent): void => {
    if (!isShortcut(event.nativeEvent)) return
    if (event.key === 'Home') {
      virtualizer.scrollToOffset(0)
      // A render before the scroll event would go back to the end.
      onScroll(event)
    } else if (event.key === 'End') setHeld(undefined)
    else return
    event.preventDefault()
  }
  return (
    <div className="log-rows" data-wrap={isWrapped} style={widths}>
      <section
        ref={scroller}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard scrolls it
        tabIndex={0}
        aria-label="Log lines"
        onScroll={onScroll}
        onKeyDown={onKeyDown}
      >
        <div style={{ height }}>
          {hasEarlier && (
            <button type="button" className="button log-earlier" onClick={() => onEarlier(earlierEnd(rows))}>
              Show earlier lines
            </button>
          )}
          {virtualizer.getVirtualItems().map(({ key, index, start }) => {
            const row = rows[index]
            return (
              row && (
                <div
                  key={key}
                  ref={virtualizer.measureElement}
                  className="log-row"
                  data-index={index}
                  data-level={row.kind === 'line' ? row.level : 'marker'}
                  style={{ top: start }}
                >
                  <Row
                    row={row}
                    grep={grep}
                    hasUnit={hasSeveralUnits}
                    hasMachine={hasSeveralMachines}
                    hasDay={hasSeveralDays}
                  />
                </div>
              )
            )
          })}
        </div>
      </section>
      {held !== undefined && (
        <button
          type="button"
          className={`button log-follow ${unseen > 0 ? 'primary' : ''}`}
          onClick={() => {
            setHeld(undefined)
            scroller.current?.focus()
          }}
        >
          <Icon name="down" />
          {unseen === 0 ? 'Go to the end' : `${formatCount(unseen)} new ${unseen === 1 ? 'line' : 'lines'}`}
        </button>
      )}
    </div>
  )
}

/** The earlier page ends with the first line of this one, unless all lines have one time and it would be the same page. */
function earlierEnd(rows: readonly LogRow[]): number {
  const times = rows.flatMap((row) => (row.kind === 'line' ? row.timeMs : []))
  const [first = 0, last = 0] = [times[0], times.at(-1)]
  return Math.ceil(first) < Math.ceil(last) ? Math.ceil(first) : Math.floor(first) - 1
}

const timeOfDay = timeFormat({ timeStyle: 'medium' })
const day = timeFormat({ day: '2-digit', month: 'short' })
const fullTime = timeFormat({ dateStyle: 'full', timeStyle: 'long' })

/** The columns are as wide as their longest name. The machine and the day are shown only if they tell something. */
function measure(rows: readonly LogRow[]) {
  const lines = rows.filter((row) => row.kind === 'line')
  const longest = (field: 'unit' | 'machine'): number =>
    lines.reduce((max, line) => Math.max(max, line[field].length), 0)
  const today = day(Date.now())
  return {
    widths: { '--unit-length': longest('unit'), '--machine-length': longest('machine') } as CSSProperties,
    hasSeveralMachines: lines.some(({ machine }) => machine !== lines[0]?.machine),
    hasSeveralDays: [lines[0], lines.at(-1)].some((line) => line && day(line.timeMs) !== today),
  }
}

type RowProps = Pick<LogRowsProps, 'grep'> & { readonly row: LogRow } & Readonly<
    Record<'hasUnit' | 'hasMachine' | 'hasDay', boolean>
  >

const Row = memo(({ row, grep, hasUnit, hasMachine, hasDay }: RowProps) => {
  if (row.kind === 'marker') return row.text
  const { timeMs, level, unit, machine, program, isFromManager, spans, omitted } = row
  return (
    <>
      <span className="log-origin">
        <time title={fullTime(timeMs)}>{`${hasDay ? `${day(timeMs)} ` : ''}${timeOfDay(timeMs)}`}</time>
        {hasUnit && (
          <span className="log-unit" data-colour={colourOf(unit)}>
            <LongName name={unit} />
          </span>
        )}
        {hasMachine && <span className="log-machine truncate">{machine}</span>}
      </span>
      <code data-manager={isFromManager || undefined}>
        {level !== 'info' && <b className="log-level">{level} </b>}
        {isFromManager && <i>{program}: </i>}
        <Spans spans={spans} grep={grep} />
        {omitted > 0 && <i>{` … ${formatCount(omitted)} more characters are in the download`}</i>}
      </code>
    </>
  )
})

/** Red and yellow are kept for errors and warnings. Neighbouring instances get different colours. */
const unitColours = ['blue', 'green', 'magenta', 'cyan'] as const

const colourOf = (unit: string) =>
  unitColours[[...unit].reduce((sum, character) => sum + character.charCodeAt(0), 0) % unitColours.length]

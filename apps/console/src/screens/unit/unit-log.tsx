/** The Log tab. It follows the log only while the reader is at its end, and the unit to its next machine. */

import { appendToLog, formatCount, type LogBuffer } from '@cluster/cluster-view'
import { useNavigate, useSearch } from '@tanstack/react-router'
import { useVirtualizer } from '@tanstack/react-virtual'
import { useEffect, useLayoutEffect, useRef, useState } from 'react'
import { useClient, useIsLive } from '../../data/hooks.ts'
import { timeFormat } from '../../ui/format-time.ts'
import { Icon } from '../../ui/icon.tsx'
import { Empty, SectionHead, Skeleton } from '../../ui/page.tsx'
import { ErrorLines } from '../../ui/status.tsx'
import type { Unit } from './unit-links.tsx'
import { useIsVisible } from './use-is-visible.ts'

export function LogTab({ unit }: { readonly unit: Unit }) {
  const { machine: chosen } = useSearch({ from: '/units/$name' })
  const navigate = useNavigate({ from: '/units/$name' })
  const { name, logMachines } = unit
  const machine = chosen === undefined ? logMachines[0] : logMachines.find(({ id }) => id === chosen)
  const log = useLog(name, machine?.id, chosen)
  const isLive = useIsLive() && machine !== undefined && log?.problem === undefined
  const noLog = <Empty title="No machine has a log of this unit" text="Its lines appear here as soon as it runs." />
  if (machine === undefined && chosen === undefined && log === undefined) return noLog
  return (
    <>
      <SectionHead
        title={machine ? `On ${machine.label}` : 'Earlier lines'}
        detail={log && (isLive ? 'live' : 'not live')}
      >
        {(logMachines.length > 1 || chosen !== undefined) && (
          <select
            className="input"
            aria-label="Machine"
            value={chosen ?? ''}
            onChange={({ target }) => navigate({ search: { tab: 'log', machine: target.value || undefined } })}
          >
            <option value="">{unit.kind === 'global' ? 'First machine' : 'Follow the unit'}</option>
            {logMachines.map(({ id, label }) => (
              <option key={id} value={id}>
                {label}
              </option>
            ))}
          </select>
        )}
      </SectionHead>
      {log?.problem && <ErrorLines lines={log.problem} />}
      {log !== undefined && log.rows.length > 0 ? (
        <LogRows key={chosen} log={log} />
      ) : machine === undefined ? (
        noLog
      ) : log === undefined ? (
        <Skeleton />
      ) : (
        !log.problem && (
          <Empty title="The unit has written nothing yet" text="New lines appear here as it writes them." />
        )
      )}
    </>
  )
}

/** Collects the log. A new `machineId` continues it, and a new `choice` of the reader begins another one. */
function useLog(name: string, machineId: string | undefined, choice: string | undefined): LogBuffer | undefined {
  const [client, isVisible] = [useClient(), useIsVisible()]
  const [state, setState] = useState<{ readonly choice?: string | undefined; readonly log?: LogBuffer }>({})
  const latest = useRef(state)
  useEffect(() => {
    if (machineId === undefined || !isVisible) return undefined
    const current = () => (latest.current.choice === choice ? latest.current.log : undefined)
    return client.subscribe('unitLog', { name, machineId, after: current()?.position }, (update) => {
      const batch =
        'value' in update ? update.value : { machineId, label: '', lines: [], hasGap: false, problem: update.error }
      latest.current = { choice, log: appendToLog(current(), batch) }
      setState(latest.current)
    })
  }, [client, name, machineId, choice, isVisible])
  return state.choice === choice ? state.log : undefined
}

const rowHeight = 20
const timeOfDay = timeFormat({ timeStyle: 'medium' })
const day = timeFormat({ day: '2-digit', month: 'short' })

function LogRows({ log: { rows, dropped } }: { readonly log: LogBuffer }) {
  const scroller = useRef<HTMLDivElement>(null)
  const total = dropped + rows.length
  /** The number of rows at the moment when the reader left the end. */
  const [leftAt, setLeftAt] = useState<number>()
  const droppedBefore = useRef(dropped)
  const virtualizer = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => rowHeight,
    overscan: 15,
  })
  useLayoutEffect(() => {
    const element = scroller.current
    const shift = (dropped - droppedBefore.current) * rowHeight
    droppedBefore.current = dropped
    // When old rows are dropped, the ones in sight must stay where they are.
    if (element !== null && (leftAt === undefined || shift > 0))
      element.scrollTop = leftAt === undefined ? total * rowHeight : element.scrollTop - shift
  }, [dropped, total, leftAt])
  const unseen = total - (leftAt ?? total)
  return (
    <div className="unit-log">
      <section
        ref={scroller}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard scrolls it
        tabIndex={0}
        aria-label="Log lines"
        onScroll={({ currentTarget: { scrollHeight, scrollTop, clientHeight } }) =>
          setLeftAt(scrollHeight - scrollTop - clientHeight < rowHeight / 2 ? undefined : (leftAt ?? total))
        }
      >
        <div style={{ height: virtualizer.getTotalSize() }}>
          {virtualizer.getVirtualItems().map(({ index, start }) => {
            const { kind, timeMs, program, text } = rows[index] ?? {}
            return (
              <code key={dropped + index} data-kind={kind} style={{ top: start }}>
                <time>{timeMs !== undefined && formatTime(timeMs)}</time>
                {program && <i>{program} </i>}
                {text}
              </code>
            )
          })}
        </div>
      </section>
      {leftAt !== undefined && (
        <button
          type="button"
          className={`button ${unseen > 0 ? 'primary' : ''}`}
          onClick={() => {
            setLeftAt(undefined)
            scroller.current?.focus()
          }}
        >
          <Icon name="down" />
          {unseen === 0 ? 'Follow' : `${formatCount(unseen)} new ${unseen === 1 ? 'line' : 'lines'}`}
        </button>
      )}
    </div>
  )
}

/** An agent may report any number, and `Intl` throws for one that is no date. */
const formatTime = (timeMs: number): string =>
  Number.isNaN(new Date(timeMs).getTime()) ? '' : `${day(timeMs)} ${timeOfDay(timeMs)}`

/** A log with its tools. What selects lines is in the address, so that a link shows the same. */
import './log.css'
import { appendToLog, formatCount, type LogBuffer, type QueryOf, type Tone } from '@cluster/cluster-view'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { useEffect, useState } from 'react'
import { useClient } from '../../data/hooks.ts'
import { useDebounced } from '../../data/use-debounced.ts'
import { Command } from '../../ui/command.tsx'
import { Callout, Notices } from '../../ui/status.tsx'
import { LogFilters } from './log-filters.tsx'
import { LogRows } from './log-rows.tsx'
import type { LogSearch } from './log-search.ts'
import { useLogDownload } from './use-log-download.ts'

const states: Readonly<Record<LogBuffer['state'], readonly [Tone, word: string, whenEmpty: string]>> = {
  loading: ['idle', 'Reading…', 'Reading the log…'],
  live: ['ok', 'Live', 'No lines yet. New ones appear here as they are written.'],
  reconnecting: ['waiting', 'Connecting again…', 'The log cannot be read now.'],
  ended: ['idle', 'Not following', 'There are no lines.'],
  absent: ['idle', 'Waiting', 'No machine has had a unit of this name. Its lines appear here as soon as it runs.'],
  failed: ['failed', 'Stopped', 'The log cannot be read.'],
}

const wrapKey = 'log-wrap'

export function LogView({ name, failed }: Pick<QueryOf<'log'>, 'name' | 'failed'>) {
  const { machine, grep, priority, since, until }: LogSearch = useSearch({ strict: false })
  const navigate = useNavigate()
  const change = (changes: LogSearch, replace = true): void =>
    void navigate({
      to: '.',
      search: (search) => ({ ...search, ...changes }),
      state: true,
      replace,
      resetScroll: false,
    })
  // Each search reads the journals of all machines, so it waits for a pause in the typing.
  const query = { name, failed, machine, grep: useDebounced(grep, 300), priority, since, until }
  const [attempt, setAttempt] = useState(0)
  const { log, key, failure: known } = useLog(query, attempt)
  const failure = failed === undefined ? undefined : known
  const download = useLogDownload(query)
  const [isWrapped, setIsWrapped] = useState(() => sessionStorage.getItem(wrapKey) !== 'off')
  const [tone, word, whenEmpty] = states[log?.state ?? 'loading']
  const isFiltered =
    [query.grep, priority, machine, since, until].some(Boolean) && (log?.state === 'live' || log?.state === 'ended')
  const count = log?.rows.length ?? 0
  return (
    <div className="log" aria-busy={(log?.state ?? 'loading') === 'loading'}>
      {failure && (
        <div className="log-failure">
          <Callout tone="failed">
            <p>
              <b>{failure.title}</b>
            </p>
            <p>
              {failure.text}. This is the output of that run.{' '}
              <Link className="link" to="." search={{ tab: 'log' }}>
                Show the log of all units
              </Link>
            </p>
          </Callout>
        </div>
      )}
      <div className="list-tools log-tools">
        <LogFilters
          name={failed === undefined ? name : undefined}
          search={{ machine, grep, priority, since, until }}
          onChange={change}
        />
        <div className="row end">
          <button
            type="button"
            className="button"
            aria-pressed={isWrapped}
            onClick={() => {
              sessionStorage.setItem(wrapKey, isWrapped ? 'off' : 'on')
              setIsWrapped(!isWrapped)
            }}
          >
            <svg className="icon" viewBox="0 0 16 16" aria-hidden="true">
              <path d="M2.5 4h11M2.5 8h8.800a2.200 2.200 0 0 1 0 4.400H8M9.500 10.600l-1.800 1.800 1.800 1.800M2.500 12.400H5" />
            </svg>
            Wrap
          </button>
          <button
            type="button"
            className="button"
            onClick={download.lines === undefined ? download.start : download.cancel}
          >
            <svg className="icon" viewBox="0 0 16 16" aria-hidden="true">
              <path d="M8 2.500v8M4.700 7.400L8 10.700l3.300-3.300M3 13.500h10" />
            </svg>
            {download.lines === undefined ? 'Download' : `Cancel (${formatCount(download.lines)} lines)`}
          </button>
        </div>
      </div>
      <div className="log-notices" role="status">
        <Notices notices={[...(log?.notices ?? []), ...download.notices]} />
      </div>
      <div className="log-panel">
        {log !== undefined && count > 0 ? (
          <LogRows
            key={key}
            log={log}
            grep={query.grep}
            isWrapped={isWrapped}
            onEarlier={(untilMs) => change({ until: new Date(untilMs).toISOString() }, false)}
          />
        ) : (
          <div className="log-empty">
            <p>{isFiltered ? 'No line matches the filters.' : whenEmpty}</p>
            {log?.state === 'ended' && !isFiltered && failure?.log[0] !== undefined && (
              <>
                <p>The cluster has kept these:</p>
                <pre>{failure.log.join('\n')}</pre>
              </>
            )}
          </div>
        )}
        <div className="log-status">
          <span className="log-state" data-tone={tone}>
            {word}
          </span>
          {count > 0 && (
            <span>{`${log?.hasEarlier ? 'the last ' : ''}${formatCount(count)} ${count === 1 ? 'line' : 'lines'}`}</span>
          )}
          {until !== undefined && (
            <button type="button" className="link" onClick={() => change({ until: undefined }, false)}>
              Go to the latest
            </button>
          )}
          {(log?.state === 'failed' || log?.notices.some((notice) => notice.tone === 'waiting')) && (
            <button type="button" className="link" onClick={() => setAttempt(attempt + 1)}>
              Read again
            </button>
          )}
          {log?.command && <Command text={log.command} />}
        </div>
      </div>
    </div>
  )
}

/** Collects the rows of a query. `key` changes whenever the log begins anew; `failure` stays while a search loads. */
function useLog(query: QueryOf<'log'>, attempt: number) {
  const client = useClient()
  const key = JSON.stringify({ query, attempt })
  const [state, setState] = useState<{ readonly key?: string; readonly log?: LogBuffer }>({})
  useEffect(
    () =>
      client.subscribe('log', JSON.parse(key).query, (update) =>
        setState(({ key: keyBefore, log }) => {
          if ('value' in update) return { key, log: appendToLog(log, update.value) }
          const notices = [{ tone: 'failed', lines: update.error } as const]
          const failed = { state: 'failed', notices, hasEarlier: false } as const
          return { key, log: appendToLog(log, { ...failed, sequence: Number(keyBefore === key), rows: [] }) }
        }),
      ),
    [client, key],
  )
  return { key, log: state.key === key ? state.log : undefined, failure: state.log?.failure }
}

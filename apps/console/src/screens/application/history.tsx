import './application.css'
import type { ValueOf } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import { ActionButton } from '../../actions/action-button.tsx'
import { Command } from '../../ui/command.tsx'
import { Icon } from '../../ui/icon.tsx'
import { StatusText } from '../../ui/status.tsx'
import { TextDiff } from '../../ui/text-diff.tsx'
import { Failure } from './failure.tsx'

type HistoryProps = {
  readonly application: string
  readonly history: ValueOf<'history'>
  /** The revision whose changes are shown. */
  readonly open: number | undefined
}

export const History = ({ application, history: { revisions, changes, command }, open }: HistoryProps) => (
  <ol className="list history">
    {revisions.map(({ number, status, age, summary, files, failure, isWanted }) => (
      <li key={number}>
        <Link
          className="history-row"
          to="."
          search={(search) => ({ ...search, revision: number === open ? undefined : number })}
          replace
          resetScroll={false}
          aria-expanded={number === open}
        >
          <Icon name={number === open ? 'down' : 'right'} />
          <b>Revision {number}</b>
          <StatusText {...status} />
          <span className="truncate soft">
            {summary}
            {files && <span className="faint"> · {files}</span>}
          </span>
          <span className="faint">{age} ago</span>
        </Link>
        {number === open && changes?.revision === number && (
          <div className="history-changes">
            {failure && <Failure application={application} failure={failure} />}
            {changes.files.map(({ heading, diff }) => (
              <TextDiff key={heading} title={heading} diff={diff} />
            ))}
            {changes.files.length === 0 && <p className="faint">No file differs from the revision before.</p>}
            {changes.omitted > 0 && <p className="faint">{changes.omitted} more files have changed.</p>}
            <div className="row">
              <Command text={command} />
              {!isWanted && (
                <ActionButton action={{ kind: 'rollback', application, to: number }}>
                  Roll back to this revision
                </ActionButton>
              )}
            </div>
          </div>
        )}
      </li>
    ))}
  </ol>
)

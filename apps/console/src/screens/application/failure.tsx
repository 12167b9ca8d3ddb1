import type { ShownFailure } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import { Callout } from '../../ui/status.tsx'

type FailureProps = { readonly application: string; readonly failure: ShownFailure }

/** The reason of a failed revision, the lines with its error, and the way to all output of that run. */
export const Failure = ({ application, failure: { title, text, log, failed } }: FailureProps) => (
  <div className="update-failure">
    <Callout tone="failed">
      <p>
        <b>{title}</b>
      </p>
      <p>{text}</p>
      {log.length > 0 && <pre>{log.join('\n')}</pre>}
      {failed !== undefined && (
        <Link
          className="button"
          to="/applications/$name"
          params={{ name: application }}
          search={{ tab: 'log', failed }}
        >
          Show all output
        </Link>
      )}
    </Callout>
  </div>
)

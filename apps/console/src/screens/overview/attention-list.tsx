import { type AttentionRow, type Destination, formatCount } from '@cluster/cluster-view'
import { Link, linkOptions } from '@tanstack/react-router'
import { RolloutBar } from '../../ui/rollout-bar.tsx'
import { ToneIcon } from '../../ui/status.tsx'

type AttentionListProps = {
  readonly rows: readonly AttentionRow[]
  readonly omitted: number
  readonly isExpanded: boolean
  readonly onExpandedChange: (isExpanded: boolean) => void
}

/** What needs a person, and what is under way. */
export const AttentionList = ({ rows, omitted, isExpanded, onExpandedChange }: AttentionListProps) =>
  rows.length > 0 && (
    <ul className="list attention" aria-label="Problems and updates">
      {rows.map((row) => (
        <Row key={row.key} row={row} />
      ))}
      {(omitted > 0 || isExpanded) && (
        <li className="attention-more">
          <button type="button" className="button quiet" onClick={() => onExpandedChange(!isExpanded)}>
            {isExpanded ? 'Show fewer' : `Show ${formatCount(omitted)} more`}
          </button>
          {isExpanded && omitted > 0 && (
            <Link to="/units" className="link end">
              The other {formatCount(omitted)} are in the lists
            </Link>
          )}
        </li>
      )}
    </ul>
  )

function Row({ row }: { readonly row: AttentionRow }) {
  const { tone, subject, subjectLink, text, details, age, progress, next } = row
  return (
    <li>
      <ToneIcon tone={tone} />
      <b className="attention-subject">{subjectLink ? <Link {...linkTo(subjectLink)}>{subject}</Link> : subject}</b>
      <div className="attention-text">
        <p title={text}>
          {progress && <RolloutBar progress={progress} />}
          {text}
        </p>
        {details.length > 0 && <small>{details.join('\n')}</small>}
      </div>
      <time>{age}</time>
      {next && (
        <Link {...linkTo(next.to)} className="button" aria-label={`${next.text} ${subject}`}>
          {next.text}
        </Link>
      )}
    </li>
  )
}

function linkTo(to: Destination) {
  switch (to.screen) {
    case 'unit':
      return linkOptions({ to: '/units/$name', params: { name: to.name }, search: { tab: to.tab } })
    case 'application':
      return linkOptions({ to: '/applications/$name', params: { name: to.name } })
    case 'machine':
      return linkOptions({ to: '/machines/$id', params: { id: to.id } })
    case 'units':
      return linkOptions({ to: '/units', search: { q: to.filter } })
    case 'machines':
      return linkOptions({ to: '/machines', search: { q: to.filter } })
    case 'store':
      return linkOptions({ to: '/store' })
    case 'reboots':
      return linkOptions({ to: '/reboots' })
    default:
      return to satisfies never
  }
}

import './overview.css'
import type { Overview } from '@cluster/cluster-view'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { useState } from 'react'
import { ActionButton } from '../../actions/action-button.tsx'
import { useIsLive, useView } from '../../data/hooks.ts'
import { GroupBy, MachineMap } from '../../map/machine-map.tsx'
import { Facts } from '../../ui/facts.tsx'
import { Icon } from '../../ui/icon.tsx'
import { LatestEvents } from '../../ui/latest-events.tsx'
import { Empty, Headline, Page, SectionHead } from '../../ui/page.tsx'
import { ErrorLines } from '../../ui/status.tsx'
import { AttentionList } from './attention-list.tsx'

export function OverviewScreen() {
  const { by } = useSearch({ from: '/' })
  const navigate = useNavigate()
  const isLive = useIsLive()
  const [isExpanded, setIsExpanded] = useState(false)
  const { value, error } = useView('overview', { limit: isExpanded ? 30 : 5 })
  const { value: map, error: mapError } = useView('machineMap', { by })
  return (
    <Page
      title="Overview"
      command="fleetctl status"
      error={error}
      actions={
        <Link to="/editor" className="button">
          <Icon name="plus" />
          Start a unit
        </Link>
      }
      aside={value && <Aside facts={value.facts} />}
      asideWidth={300}
    >
      {value && (
        <>
          <Headline detail={value.detail}>{isLive ? value.headline : value.lastKnownHeadline}</Headline>
          {value.brake && <Brake brake={value.brake} />}
          <AttentionList
            rows={value.rows}
            omitted={value.omitted}
            isExpanded={isExpanded}
            onExpandedChange={setIsExpanded}
          />
          {value.firstSteps.length > 0 && (
            <div className="first-steps">
              {value.firstSteps.map((step) => (
                <Empty key={step.title} {...step} />
              ))}
            </div>
          )}
          <SectionHead title="Machines">
            {map && <GroupBy map={map} onChange={(key) => navigate({ to: '/', search: { by: key }, replace: true })} />}
          </SectionHead>
          {mapError ? <ErrorLines lines={mapError} /> : map && <MachineMap map={map} />}
        </>
      )}
    </Page>
  )
}

const Brake = ({ brake: { title, text, age } }: { readonly brake: NonNullable<Overview['brake']> }) => (
  <div className="callout brake" data-tone="failed">
    <Icon name="failed" />
    <div>
      <p>
        <b>{title}</b>
      </p>
      <p>{text}</p>
    </div>
    <time>{age}</time>
    <ActionButton action={{ kind: 'release-brake' }}>Release the brake</ActionButton>
  </div>
)

/** It is mounted after the first answer, so that its simulations do not delay that answer. */
function Aside({ facts }: Pick<Overview, 'facts'>) {
  const { value: losses, error } = useView('losses', { limit: 1 })
  const worst = losses?.machines.find(({ tone }) => tone !== 'ok')
  return (
    <>
      <SectionHead title="If something dies">
        <Link to="/what-if" className="link">
          What if
        </Link>
      </SectionHead>
      <Facts facts={facts}>
        <dt>Any one machine</dt>
        <dd data-tone={losses?.done === losses?.total ? worst?.tone : undefined} title={error?.[0] ?? losses?.summary}>
          {error ? 'unknown' : (losses?.verdict ?? 'checking…')}
        </dd>
        {worst && (
          <>
            <dt>Worst loss</dt>
            <dd>
              <Link to="/what-if" search={{ q: worst.q }} className="link">
                {worst.brief}
              </Link>
            </dd>
          </>
        )}
      </Facts>
      <hr className="rule" />
      <LatestEvents limit={8} />
    </>
  )
}

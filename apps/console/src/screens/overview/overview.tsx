import './overview.css'
import type { Overview } from '@cluster/cluster-view'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { lazy, Suspense, useState } from 'react'
import { useHasPainted, useIsLive, useView } from '../../data/hooks.ts'
import { GroupBy, MachineMap } from '../../map/machine-map.tsx'
import { FactRow, Facts } from '../../ui/facts.tsx'
import { Icon } from '../../ui/icon.tsx'
import { LatestEvents } from '../../ui/latest-events.tsx'
import { Empty, Headline, Page, SectionHead } from '../../ui/page.tsx'
import { ErrorLines } from '../../ui/status.tsx'
import { AttentionList } from './attention-list.tsx'

const Brake = lazy(async () => ({ default: (await import('./brake.tsx')).Brake }))

export function OverviewScreen() {
  const { by } = useSearch({ from: '/' })
  const navigate = useNavigate()
  const isLive = useIsLive()
  const [isExpanded, setIsExpanded] = useState(false)
  const { value: map, error: mapError } = useView('machineMap', { by })
  // The planner's work waits for the first picture, with which it would compete for the CPU.
  const hasPainted = useHasPainted(map !== undefined || mapError !== undefined)
  const { value, error } = useView('overview', { limit: isExpanded ? 30 : 5, explains: hasPainted })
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
      aside={value && <Aside facts={value.facts} hasPainted={hasPainted} />}
      asideWidth={300}
    >
      {value && (
        <>
          <Headline detail={value.detail}>{isLive ? value.headline : value.lastKnownHeadline}</Headline>
          <Suspense>{value.brake && <Brake brake={value.brake} />}</Suspense>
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

const Aside = ({ facts, hasPainted }: Pick<Overview, 'facts'> & { readonly hasPainted: boolean }) => (
  <>
    <SectionHead title="If a machine fails">
      <Link to="/what-if" className="link">
        What if
      </Link>
    </SectionHead>
    <Facts facts={facts}>
      <dt>Any one machine</dt>
      {hasPainted ? <Losses /> : <dd>checking…</dd>}
    </Facts>
    <hr className="rule" />
    {hasPainted && <LatestEvents limit={8} />}
  </>
)

function Losses() {
  const { value: losses, error } = useView('losses', { limit: 1 })
  const worst = losses?.machines.find(({ tone }) => tone !== 'ok')
  return (
    <>
      <dd data-tone={losses?.done === losses?.total ? worst?.tone : undefined} title={error?.[0] ?? losses?.summary}>
        {error ? 'unknown' : (losses?.verdict ?? 'checking…')}
      </dd>
      {worst && (
        <FactRow term="Worst loss">
          <Link to="/what-if" search={{ q: worst.q }} className="link">
            {worst.brief}
          </Link>
        </FactRow>
      )}
    </>
  )
}

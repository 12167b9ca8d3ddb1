/** The Why tab: what the agents report, the verdict of each machine, and the changes that would help. */
import { formatCount, guides, type QueryOf, type ValueOf } from '@cluster/cluster-view'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { useState } from 'react'
import { ActionButton } from '../../actions/action-button.tsx'
import { useIsLive, useView } from '../../data/hooks.ts'
import { Empty, SectionHead, Skeleton } from '../../ui/page.tsx'
import { Callout, ErrorLines, Notices, ToneIcon } from '../../ui/status.tsx'
import { InstanceRows, StateRows } from './unit-aside.tsx'
import { CitedLine, MachineChip, type Unit } from './unit-links.tsx'
import { useIsVisible } from './use-is-visible.ts'

type Why = ValueOf<'unitWhy'>

/** The verdicts, which the side panel needs too. */
export function useWhy(name: string, machine: string | undefined) {
  const [page, setPage] = useState<QueryOf<'unitWhy'>['page']>()
  return { ...useView('unitWhy', { name, machine, page }), setPage }
}

/** With more machines than this, there is a field to find one. */
const unfilteredMax = 18

export function WhyTab({ unit, why }: { readonly unit: Unit; readonly why: ReturnType<typeof useWhy> }) {
  const [isVisible, isLive] = [useIsVisible(), useIsLive()]
  const { name, instances, states, failures, damage } = unit
  if (unit.kind === 'template') {
    return instances === undefined ? (
      <Empty {...guides.noInstances} command={unit.startCommand} />
    ) : (
      <InstanceRows instances={instances} current={name} />
    )
  }
  return (
    <>
      {damage && <ErrorLines lines={damage} />}
      {failures.map((failure) => (
        <Failure key={`${failure.text} ${failure.line?.text}`} failure={failure} />
      ))}
      {why.value && <Notices notices={why.value.notes} />}
      {isVisible && isLive && unit.text && <DaemonWhy name={name} />}
      {states !== undefined && states.rows.length > 0 && <StateRows states={states} />}
      {why.error && <ErrorLines lines={why.error} />}
      {unit.text &&
        (why.value ? <Reasons name={name} why={why.value} onPage={why.setPage} /> : !why.error && <Skeleton />)}
      {unit.kind === 'scheduled' && why.value && <Trials name={name} isBlocked={why.value.isBlocked} />}
    </>
  )
}

function Failure({ failure }: { readonly failure: Unit['failures'][number] }) {
  const { tone, text, line, hint, logTail, machines, omitted } = failure
  const search = { tab: 'log', machine: machines.length > 1 ? machines[0]?.id : undefined }
  return (
    <div className="list unit-failure">
      <div className="row" data-tone={tone}>
        <ToneIcon tone={tone} />
        <h2>{text}</h2>
      </div>
      {line && <CitedLine {...line} tone={tone === 'failed' ? tone : 'waiting'} />}
      {hint && <p className="soft">{hint}</p>}
      {logTail.length > 0 && <pre>{logTail.join('\n')}</pre>}
      <div className="chips">
        {machines.map((machine) => (
          <MachineChip key={machine.id} {...machine} />
        ))}
        {omitted > 0 && <span className="chip">and {formatCount(omitted)} more</span>}
        <Link className="link end" from="/units/$name" search={search}>
          Open the log
        </Link>
      </div>
    </div>
  )
}

function DaemonWhy({ name }: { readonly name: string }) {
  const lines = useView('unitDaemonWhy', { name }).value?.lines
  return (
    lines && <Callout tone="waiting" lines={['fleetd explains this differently, and its answer counts:', ...lines]} />
  )
}

type ReasonsProps = {
  readonly name: string
  readonly why: Why
  readonly onPage: (page: QueryOf<'unitWhy'>['page']) => void
}

function Reasons({ name, why: { heading, groups, isBlocked, machineCount }, onPage }: ReasonsProps) {
  const { machine = '' } = useSearch({ from: '/units/$name' })
  const navigate = useNavigate({ from: '/units/$name' })
  return (
    <>
      <SectionHead title={heading}>
        {(machineCount > unfilteredMax || machine !== '') && (
          <input
            className="input"
            type="search"
            aria-label="Find a machine"
            placeholder="Why not on…"
            defaultValue={machine}
            onChange={({ target }) => navigate({ search: { machine: target.value || undefined }, replace: true })}
          />
        )}
      </SectionHead>
      {groups.length === 0 ? (
        <Empty title={machine === '' ? 'The cluster has no machine' : `No machine has “${machine}” in its name`} />
      ) : (
        <ul className="list unit-reasons">
          {groups.map(({ key, title, count, line, isOnlyObstacle, machines, previous, next }) => (
            <li key={key}>
              <div className="unit-count">
                {formatCount(count)} <small>{count === 1 ? 'machine' : 'machines'}</small>
              </div>
              <div className="unit-reason">
                <b>{title}</b>
                {line?.unit === name ? (
                  <CitedLine {...line} tone={isBlocked ? 'waiting' : 'idle'} />
                ) : line ? (
                  <span className="unit-cited">
                    <code>{line.text}</code>
                    <Link data-tone="idle" to="/units/$name" params={{ name: line.unit }}>
                      {line.unit}:{line.number}
                    </Link>
                  </span>
                ) : (
                  isOnlyObstacle && <span className="faint">no other rule fails</span>
                )}
              </div>
              <div className="chips">
                {previous !== undefined && (
                  <button type="button" className="chip link" onClick={() => onPage({ group: key, from: previous })}>
                    Previous
                  </button>
                )}
                {machines.map(({ id, label, note, others }) => (
                  <MachineChip key={id} id={id} label={label}>
                    {note && <span className="truncate">{note}</span>}
                    {others > 0 && <i>+{others === 1 ? '1 reason' : `${others} reasons`}</i>}
                  </MachineChip>
                ))}
                {next && (
                  <button type="button" className="chip link" onClick={() => onPage({ group: key, from: next.from })}>
                    {formatCount(next.left)} more
                  </button>
                )}
              </div>
            </li>
          ))}
        </ul>
      )}
    </>
  )
}

const firstRemedies = 4

function Trials({ name, isBlocked }: { readonly name: string; readonly isBlocked: boolean }) {
  const { value, error } = useView('unitRemedies', { name })
  const [showsAll, setShowsAll] = useState(false)
  if (error) return <ErrorLines lines={error} />
  if (!isBlocked) {
    return (
      value?.forecast && (
        <>
          <SectionHead title="Where it would go" />
          <TrialList trials={[value.forecast]} />
        </>
      )
    )
  }
  const remedies = value?.remedies
  if (value !== undefined && remedies === undefined) return undefined
  return (
    <>
      <SectionHead title="What would help" detail="Each one was simulated on the cluster as it is now">
        {remedies !== undefined && remedies.length > firstRemedies && (
          <button
            type="button"
            className="unit-more link"
            aria-expanded={showsAll}
            onClick={() => setShowsAll(!showsAll)}
          >
            {showsAll ? 'Fewer' : `All ${remedies.length}`}
          </button>
        )}
      </SectionHead>
      {remedies === undefined ? (
        <p className="faint">Trying changes…</p>
      ) : remedies.length === 0 ? (
        <Empty
          title="No single change would help"
          text={
            <>
              Several rules fail on every machine.{' '}
              <Link className="link" to="/what-if">
                Try changes together in What if.
              </Link>
            </>
          }
        />
      ) : (
        <div className="unit-remedies">
          <TrialList trials={showsAll ? remedies : remedies.slice(0, firstRemedies)} />
        </div>
      )}
    </>
  )
}

const TrialList = ({ trials }: { readonly trials: NonNullable<ValueOf<'unitRemedies'>['remedies']> }) => (
  <ul className="list unit-trials">
    {trials.map(({ title, outcome, tone, action, edit, preview }, index) => (
      <li key={title}>
        <ToneIcon tone={tone} />
        <div>
          <b>{title}</b>
          <small>{outcome}</small>
        </div>
        <div className="row end">
          {action && (
            <ActionButton action={action.action} variant={index === 0 && tone === 'ok' ? 'primary' : undefined}>
              {action.label}
            </ActionButton>
          )}
          {edit && (
            <Link className="button" to="/editor" search={{ unit: edit }} aria-label={`Edit ${edit}`}>
              Edit
            </Link>
          )}
          <Link className="button" to="/what-if" search={{ q: preview }} aria-label={`Preview: ${title}`}>
            Preview
          </Link>
        </div>
      </li>
    ))}
  </ul>
)

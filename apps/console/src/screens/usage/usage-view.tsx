/** The usage of a selection: its total as charts, and a row for each unit or machine. */
import './usage.css'
import { formatCount, type ValueOf } from '@cluster/cluster-view'
import { useView, type ViewState } from '../../data/hooks.ts'
import { LongName } from '../../ui/long-name.tsx'
import { Empty, SectionHead, Skeleton } from '../../ui/page.tsx'
import { PlainTable } from '../../ui/plain-table.tsx'
import { MachineLink, UnitLink } from '../../ui/row-links.tsx'
import { Segmented } from '../../ui/segmented.tsx'
import { ErrorLines, Notices, StatusText } from '../../ui/status.tsx'
import { Sparkline, UsageCard } from './usage-chart.tsx'

type Usage = ValueOf<'usage'>

/** @param name a unit, a template or an application, as fleetctl takes it */
export const UnitsUsage = ({ name }: { readonly name: string }) => (
  <UsageBody {...useView('usage', { of: 'units', name, sort: 'name' })} />
)

/** The whole machine, and each of its services. */
export const MachineUsage = ({ id }: { readonly id: string }) => (
  <UsageBody {...useView('usage', { of: 'units', machine: id })} hasOneMachine />
)

const sorts = [
  ['memory', 'Memory'],
  ['cpu', 'CPU'],
  ['name', 'Name'],
] as const

type UsageBodyProps = ViewState<Usage> & {
  readonly sort?: { readonly by: string; readonly onChange: (by: string) => void }
  readonly hasOneMachine?: boolean
}

export function UsageBody({ value, error, sort, hasOneMachine = false }: UsageBodyProps) {
  if (value === undefined) return <div className="usage">{error ? <ErrorLines lines={error} /> : <Skeleton />}</div>
  const { total, minutes, notices, rows, count } = value
  const hasTable = rows.length > (sort || hasOneMachine ? 0 : 1)
  return (
    <div className="usage">
      {error && <ErrorLines lines={error} />}
      <Notices notices={notices} />
      {total ? (
        <div className="usage-cards">
          <UsageCard title="CPU" chart={total.cpu} minutes={minutes} note="nothing reserved" />
          <UsageCard title="Memory" chart={total.memory} minutes={minutes} note="nothing reserved" />
          <UsageCard title="Restarts" chart={total.restarts} minutes={minutes} note="automatic" />
        </div>
      ) : (
        notices.length === 0 && (
          <Empty title="There is nothing to measure" text="Only services on a machine that is up are measured." />
        )
      )}
      {hasTable && (
        <div>
          <SectionHead
            title={rows[0]?.unit ? 'Services' : 'Machines'}
            detail={count > rows.length ? `the first ${rows.length} of ${formatCount(count)}` : count}
          >
            {sort && <Segmented label="Sort by" options={sorts} value={sort.by} onChange={sort.onChange} />}
          </SectionHead>
          <UsageTable rows={rows} hasMachines={!hasOneMachine} />
        </div>
      )}
      {total && (
        <p className="note">
          The history begins when you open this, and goes back five minutes. For a longer one, use Prometheus. The
          dashed line is what CPU= and Memory= reserve for placement; it is not a limit. “–” means that a unit does not
          run, or that its machine does not count this.
        </p>
      )}
    </div>
  )
}

function UsageTable({ rows, hasMachines }: Pick<Usage, 'rows'> & { readonly hasMachines: boolean }) {
  const hasUnits = rows[0]?.unit !== undefined
  const names = [...(hasUnits ? ['Unit'] : []), ...(hasMachines ? ['Machine'] : [])]
  return (
    <PlainTable
      label="Usage"
      widths={hasUnits ? ['19%'] : []}
      columns={[...names, 'CPU', 'CPU reserved', 'Memory', 'Memory reserved', 'Restarts']}
      rows={rows.map(({ key, unit, machine, cpu, memory, restarts, wasOutOfMemory }) => ({
        key,
        cells: [
          unit && (
            <UnitLink key="unit" name={unit.name} className="usage-name">
              <LongName name={unit.label} />
            </UnitLink>
          ),
          hasMachines && (
            <MachineLink key="machine" id={machine.id} className={unit ? 'soft' : 'usage-name'}>
              {machine.label}
            </MachineLink>
          ),
          <Sparkline key="cpu" chart={cpu} />,
          <Reserved key="cpu reserved" {...cpu} />,
          <Sparkline key="memory" chart={memory} />,
          <Reserved key="memory reserved" {...memory} />,
          <span key="restarts" className="usage-restarts">
            <span className={restarts.text === '0' ? 'faint' : undefined}>{restarts.text}</span>
            {wasOutOfMemory && <StatusText tone="failed" word="Out of memory" />}
          </span>,
        ].filter(Boolean),
      }))}
    />
  )
}

const Reserved = ({ reserved, capacity }: Usage['rows'][number]['cpu']) => (
  <span className={reserved ? 'soft' : 'faint'}>
    {reserved?.text ?? (capacity ? '0' : '–')}
    {capacity && <span className="faint"> of {capacity}</span>}
  </span>
)

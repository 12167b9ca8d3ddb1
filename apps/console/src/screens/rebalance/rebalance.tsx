import './rebalance.css'
import { formatCount, type ValueOf } from '@cluster/cluster-view'
import { useNavigate, useSearch } from '@tanstack/react-router'
import { ActionButton } from '../../actions/action-button.tsx'
import { Moves } from '../../actions/prediction.tsx'
import { useView } from '../../data/hooks.ts'
import { GaugeBar } from '../../ui/gauge.tsx'
import { Headline, Page, SectionHead } from '../../ui/page.tsx'
import { PlainTable } from '../../ui/plain-table.tsx'
import { MachineLink } from '../../ui/row-links.tsx'
import { Segmented } from '../../ui/segmented.tsx'
import { Callout } from '../../ui/status.tsx'

export function RebalanceScreen() {
  const { moves: maxMoves } = useSearch({ from: '/rebalance' })
  const navigate = useNavigate({ from: '/rebalance' })
  const { value, error, isPending } = useView('rebalance', { maxMoves })
  const action = value?.action
  return (
    <Page
      title="Rebalance"
      command={value?.command}
      error={error}
      actions={
        action && (
          <ActionButton
            action={action}
            variant={action.kind === 'rebalance' ? 'primary' : undefined}
            isDisabled={isPending || error !== undefined}
          >
            {action.kind === 'rebalance' ? 'Rebalance' : 'End the rebalance'}
          </ActionButton>
        )
      }
    >
      {value && (
        <>
          <Headline detail={value.detail}>{value.headline}</Headline>
          {value.limits && (
            <div className="row">
              <span className="faint">Move at most</span>
              <Segmented
                label="Move at most"
                options={value.limits.map((limit) => [`${limit}`, `${limit}`])}
                value={`${maxMoves ?? value.maxMoves}`}
                onChange={(limit) => navigate({ search: { moves: Number(limit) }, replace: true })}
              />
            </div>
          )}
          {value.waits.length > 0 && <Callout tone="progress" lines={value.waits} />}
          <div className="rebalance" aria-busy={isPending}>
            {value.moves.count > 0 && (
              <div>
                <Moves moves={value.moves} hasLinks />
              </div>
            )}
            {value.machines.length > 0 && <Loads {...value} />}
          </div>
        </>
      )}
    </Page>
  )
}

function Loads({ machines, omitted, action }: ValueOf<'rebalance'>) {
  const titles = new Map(machines.flatMap(({ gauges }) => gauges.map(({ name, title }) => [name, title])))
  return (
    <div className="rebalance-loads">
      <SectionHead title="Loads" detail={action?.kind === 'rebalance' ? 'before → after' : 'now'} />
      <PlainTable
        label="Loads"
        widths={['16%', '92px']}
        columns={['Machine', 'Units', ...Array.from(titles.values(), (title) => `${title} reserved`)]}
        rows={machines.map(({ id, label, isTouched, units, gauges }) => ({
          key: id,
          cells: [
            <MachineLink key="machine" id={id} className={isTouched ? undefined : 'soft'}>
              {isTouched ? <b>{label}</b> : label}
            </MachineLink>,
            <span key="units" className="soft">
              {units}
            </span>,
            ...Array.from(titles.keys(), (name) => (
              <GaugeBar key={name} gauge={gauges.find((gauge) => gauge.name === name)} />
            )),
          ],
        }))}
      />
      <p className="note">
        Global units count too.{omitted > 0 && ` ${formatCount(omitted)} other machines are not shown.`}
      </p>
    </div>
  )
}

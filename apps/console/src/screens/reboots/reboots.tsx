import './reboots.css'
import { formatCount, guides, type ValueOf } from '@cluster/cluster-view'
import { ActionButton } from '../../actions/action-button.tsx'
import { useView } from '../../data/hooks.ts'
import { Empty, Headline, Page, SectionHead } from '../../ui/page.tsx'
import { ChangeCommands } from '../../ui/plain-table.tsx'
import { MachineLink } from '../../ui/row-links.tsx'
import { Callout, ToneIcon } from '../../ui/status.tsx'

type Reboots = ValueOf<'reboots'>

export function RebootsScreen() {
  const { value, error } = useView('reboots', undefined)
  return (
    <Page
      title="Reboots"
      command={value?.command}
      error={error}
      actions={
        <>
          {value?.cancelAll && <ActionButton action={value.cancelAll}>Cancel all</ActionButton>}
          {value?.rebootAll && <ActionButton action={value.rebootAll}>Reboot all</ActionButton>}
        </>
      }
      aside={value && <Aside {...value} />}
      asideWidth={340}
    >
      {value && (
        <>
          <Headline detail={value.detail}>{value.headline}</Headline>
          {value.problems.map((problem) => (
            <div key={problem.lines[0]} className="reboot-problem">
              <Callout {...problem} />
            </div>
          ))}
          {value.rows.length === 0 ? (
            <Empty {...guides.noReboots} />
          ) : (
            <ol className="list reboots" aria-label="The reboot queue">
              {value.rows.map((row) => (
                <Row key={row.machineId} row={row} stages={value.stages} />
              ))}
            </ol>
          )}
          {value.omitted > 0 && <p className="note">and {formatCount(value.omitted)} more</p>}
        </>
      )}
    </Page>
  )
}

function Row({ row, stages }: Pick<Reboots, 'stages'> & { readonly row: Reboots['rows'][number] }) {
  const { machineId, label, status, stage, text, note, cancel } = row
  return (
    <li>
      <ToneIcon tone={status.tone} />
      <MachineLink id={machineId} className="truncate">
        {label}
      </MachineLink>
      <span className="reboot-state" data-tone={status.tone}>
        <span>
          {stages.map(({ word }, index) => (
            <i key={word} data-reached={index <= stage || undefined} />
          ))}
        </span>
        {status.word}
      </span>
      <p>
        {text}
        <small>{note}</small>
      </p>
      <ActionButton action={cancel} label={`Cancel the reboot of ${label}`}>
        Cancel
      </ActionButton>
    </li>
  )
}

const Aside = ({ stages, changes }: Reboots) => (
  <>
    <SectionHead title="The stages of a reboot" />
    <dl className="reboot-stages">
      {stages.map(({ word, meaning }) => (
        <div key={word}>
          <dt>{word}</dt>
          <dd className="faint">{meaning}</dd>
        </div>
      ))}
    </dl>
    <hr className="rule" />
    <ChangeCommands changes={changes} />
  </>
)

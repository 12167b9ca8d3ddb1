import './machine.css'
import { formatCount, guides, shortUnitName, type ValueOf } from '@cluster/cluster-view'
import { Link, useNavigate, useParams, useSearch } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { Facts } from '../../ui/facts.tsx'
import { GaugeBar } from '../../ui/gauge.tsx'
import { LatestEvents } from '../../ui/latest-events.tsx'
import { LongName } from '../../ui/long-name.tsx'
import { Empty, Headline, Page, SectionHead } from '../../ui/page.tsx'
import { ErrorLines, Notices, StatusTag, ToneIcon } from '../../ui/status.tsx'
import { PageTabs } from '../../ui/tabs.tsx'
import { MachineUsage } from '../lazy-tabs.ts'
import { MachineActionButtons } from '../machines/machine-actions.tsx'
import { MetadataEditor } from './metadata-editor.tsx'

type Found = Extract<ValueOf<'machine'>, { kind: 'found' }>

const asideWidth = 330
const parent = <Link to="/machines">Machines</Link>

export function MachineScreen() {
  const { id } = useParams({ from: '/machines/$id' })
  // With the key, the previous machine and its buttons never stand under the new address.
  return <Machine key={id} machine={id} />
}

function Machine({ machine }: { readonly machine: string }) {
  const { value, error } = useView('machine', { machine })
  const tab = useSearch({ from: '/machines/$id' }).tab === 'usage' ? 'usage' : 'units'
  const navigate = useNavigate({ from: '/machines/$id' })
  if (value?.kind !== 'found')
    return (
      <Page
        title="Machine"
        parent={parent}
        command={value && 'fleetctl list-machines'}
        error={error}
        asideWidth={value ? undefined : asideWidth}
      >
        {value && (
          <>
            <Headline>
              {machine} <span className="predicate">is not in this cluster</span>
            </Headline>
            <Empty title="No single machine has this name or ID" text={value.message} />
          </>
        )}
      </Page>
    )
  const { label, status, notices, drain } = value
  return (
    <Page
      title={label}
      parent={parent}
      command={tab === 'usage' ? 'fleetctl top --machines' : value.command}
      error={error}
      actions={<MachineActionButtons actions={value.actions} />}
      aside={<Aside value={value} />}
      asideWidth={asideWidth}
    >
      <Headline tag={<StatusTag {...status} />} detail={value.detail}>
        {value.headline}
      </Headline>
      <div className="machine-notices">
        <Notices notices={drain ? [...notices, drain] : notices} />
      </div>
      <PageTabs
        label="About this machine"
        selected={tab}
        onChange={(next) => navigate({ search: { tab: next === 'usage' ? next : undefined } })}
        tabs={[
          ['units', 'Overview', <Overview key="units" value={value} />],
          ['usage', 'Usage', <MachineUsage key="usage" id={value.id} />],
        ]}
      />
    </Page>
  )
}

function Overview({ value }: { readonly value: Found }) {
  const { label, status, drain, units, globals, omitted } = value
  return (
    <>
      {units.length > 0 && <Units title="Units" units={units} />}
      {units.length === 0 && status.tone === 'ok' && <Empty {...guides.idleMachine} />}
      {drain && drain.moved.length > 0 && <Units title="Moved away" units={drain.moved} />}
      {globals.length > 0 && <Units title="Global units" units={globals} />}
      {omitted > 0 && (
        <Link to="/units" search={{ q: `machine:${label}` }} className="note link">
          Show all, with {formatCount(omitted)} more
        </Link>
      )}
      {value.isUp && <Loss question={value.lossQuestion} />}
    </>
  )
}

const Units = ({ title, units }: { readonly title: string; readonly units: Found['units'] }) => (
  <>
    <SectionHead title={title} detail={units.length} />
    <ul className="list machine-units">
      {units.map(({ name, text, tone, word, detail, needs, age }) => (
        <li key={name}>
          <ToneIcon tone={tone} />
          <Link to="/units/$name" params={{ name }} className="truncate">
            <LongName name={text} />
          </Link>
          <span className="truncate faint" title={detail}>
            {detail}
          </span>
          <span className="machine-needs">{needs && `${needs} reserved`}</span>
          <span data-tone={tone}>{word}</span>
          <time className="faint">{age}</time>
        </li>
      ))}
    </ul>
  </>
)

function Loss({ question }: { readonly question: string }) {
  const { value, error } = useView('whatIf', { q: question, limit: 6 })
  const answer = value?.kind === 'answer' ? value : undefined
  return (
    <>
      <SectionHead title="If it fails">
        <Link to="/what-if" search={{ q: question }} className="link">
          Show on the map
        </Link>
      </SectionHead>
      {error ? (
        <ErrorLines lines={error} />
      ) : answer === undefined ? (
        <p className="faint">{value?.kind === 'invalid' ? value.problem : 'Checking…'}</p>
      ) : (
        <div className="list machine-loss">
          <ToneIcon tone={answer.tone} />
          <div>
            <b>{answer.headline}</b>
            <p className="soft">{[answer.detail, ...answer.effects.map(({ text }) => text)].join(' ')}</p>
            {answer.unplaced.count > 0 && (
              <div className="chips">
                {answer.unplaced.items.map(({ unit }) => (
                  <Link key={unit} to="/units/$name" params={{ name: unit }} className="chip" data-tone="waiting">
                    <ToneIcon tone="waiting" />
                    {shortUnitName(unit)}
                  </Link>
                ))}
              </div>
            )}
          </div>
        </div>
      )}
    </>
  )
}

const Aside = ({ value: { id, capacity, facts, metadata } }: { readonly value: Found }) => (
  <>
    <SectionHead title="Reserved" detail="of its capacity" />
    {capacity.gauges.length > 0 && (
      <dl className="machine-capacity">
        {capacity.gauges.map((gauge) => (
          <div key={gauge.name}>
            <dt className="faint truncate">{gauge.title}</dt>
            <dd>
              <GaugeBar gauge={gauge} />
            </dd>
          </div>
        ))}
      </dl>
    )}
    <p className="note">{capacity.note}</p>
    <hr className="rule" />
    <SectionHead title="Details" />
    <Facts facts={facts} />
    <p className="machine-id faint">
      ID<code>{id}</code>
    </p>
    <hr className="rule" />
    <SectionHead title="Metadata" />
    <MetadataEditor machine={id} metadata={metadata} />
    <hr className="rule" />
    <LatestEvents machine={id} limit={5} />
  </>
)

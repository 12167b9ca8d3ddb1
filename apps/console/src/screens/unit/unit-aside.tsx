/** The side panel: the unit's numbered text with the lines that decide, its facts, and the other instances. */
import { formatCount, type Tone, type ValueOf } from '@cluster/cluster-view'
import { Link } from '@tanstack/react-router'
import { useView } from '../../data/hooks.ts'
import { FactRow, Facts } from '../../ui/facts.tsx'
import { Icon } from '../../ui/icon.tsx'
import { LongName } from '../../ui/long-name.tsx'
import { SectionHead } from '../../ui/page.tsx'
import { ToneIcon } from '../../ui/status.tsx'
import type { Unit } from './unit-links.tsx'

type Mark = { readonly tone: Tone; readonly text: string }

export function UnitAside({ unit, why }: { readonly unit: Unit; readonly why: ValueOf<'unitWhy'> | undefined }) {
  const { name, text, failures, machine, application, facts, documentation, instances } = unit
  const { partner, rows = [] } = facts ?? {}
  const marks = new Map<number | undefined, Mark>([
    ...(why?.marks ?? []).map(({ line, text }) => [line, { text, tone: why?.isBlocked ? 'waiting' : 'idle' }] as const),
    ...failures.map(({ line, tone }) => [line?.number, { tone, text: tone === 'failed' ? 'fails' : 'waits' }] as const),
  ])
  return (
    <>
      <SectionHead title={name} detail={text && <code>{text.hash}</code>}>
        {/* Lint is a large module, and must not delay the verdicts. */}
        {text && (why || unit.kind === 'template') && <LintSummary name={name} />}
      </SectionHead>
      {text === undefined ? (
        <p className="faint">The cluster has no unit file of this name.</p>
      ) : (
        <ol className="unit-text">
          {text.lines.map((line, at) => {
            const [id, mark] = [`line-${at + 1}`, marks.get(at + 1)]
            return (
              <li key={id} id={id} tabIndex={mark && -1} data-tone={mark?.tone} data-line={at + 1}>
                <TextLine line={line} />
                {mark && <em>{mark.text}</em>}
              </li>
            )
          })}
        </ol>
      )}
      {text !== undefined && text.omitted > 0 && (
        <p className="note">The editor shows the other {formatCount(text.omitted)} lines.</p>
      )}
      {(machine || application || partner || rows.length > 0 || documentation.length > 0) && (
        <>
          <hr className="rule unit-rule" />
          <Facts facts={rows}>
            {machine && (
              <FactRow term="Machine">
                <Link className="link" to="/machines/$id" params={{ id: machine.id }}>
                  {machine.label}
                </Link>
              </FactRow>
            )}
            {application && (
              <FactRow term="Application">
                <Link className="link" to="/applications/$name" params={{ name: application }}>
                  {application}
                </Link>
              </FactRow>
            )}
            {partner && (
              <FactRow term={partner.term}>
                <Link className="link" to="/units/$name" params={{ name: partner.name }}>
                  {partner.name}
                </Link>
              </FactRow>
            )}
            {documentation.map(({ text, href }) => (
              <FactRow key={text} term="Documentation">
                {href === undefined ? (
                  text
                ) : (
                  <a className="link" href={href} target="_blank" rel="noreferrer">
                    {text}
                  </a>
                )}
              </FactRow>
            ))}
          </Facts>
        </>
      )}
      {instances && unit.kind !== 'template' && (
        <>
          <hr className="rule" />
          <InstanceRows instances={instances} current={name} />
        </>
      )}
    </>
  )
}

function TextLine({ line }: { readonly line: string }) {
  const key = /^[\w-]+=/.exec(line)?.[0] ?? ''
  return (
    <code>
      {key && <i>{key}</i>}
      {/^\[.*\]$/.test(line) ? <b>{line}</b> : line.slice(key.length)}
    </code>
  )
}

function LintSummary({ name }: { readonly name: string }) {
  const lint = useView('unitLint', { name }).value
  if (lint === undefined) return undefined
  return lint.isClean ? (
    <span className="row faint unit-lint">
      <Icon name="check" />
      {lint.text}
    </span>
  ) : (
    <Link className="link unit-lint" to="/editor" search={{ unit: name }}>
      {lint.text}
    </Link>
  )
}

type InstanceRowsProps = { readonly instances: NonNullable<Unit['instances']>; readonly current: string }

export const InstanceRows = ({ instances: { summary, rows, total, filter }, current }: InstanceRowsProps) => (
  <>
    <SectionHead title="Instances" detail={summary}>
      {total > rows.length && (
        <Link className="link" to="/units" search={{ q: filter }}>
          All {formatCount(total)}
        </Link>
      )}
    </SectionHead>
    <ul className="unit-rows">
      {rows.map(({ name, title, tone, word, machine, age }) => (
        <li key={name}>
          <ToneIcon tone={tone} />
          <Link className="truncate" to="/units/$name" params={{ name }}>
            {name === current ? (
              <b>
                <LongName name={title} />
              </b>
            ) : (
              <LongName name={title} />
            )}
          </Link>
          <span className="end" data-tone={tone}>
            {word}
          </span>
          <span className="soft truncate">{machine?.label ?? '–'}</span>
          <span className="faint">{age}</span>
        </li>
      ))}
    </ul>
  </>
)

export const StateRows = ({ states: { summary, rows, omitted } }: { readonly states: NonNullable<Unit['states']> }) => (
  <>
    <SectionHead title="On its machines" detail={summary} />
    <ul className="unit-rows">
      {rows.map(({ tone, word, machine, age }) => (
        <li key={machine?.id}>
          <ToneIcon tone={tone} />
          <Link className="truncate" to="/machines/$id" params={{ id: machine?.id ?? '' }}>
            {machine?.label}
          </Link>
          <span className="end" data-tone={tone}>
            {word}
          </span>
          <span className="faint">{age}</span>
        </li>
      ))}
    </ul>
    {omitted > 0 && <p className="note">The worst come first; {formatCount(omitted)} more are not listed.</p>}
  </>
)

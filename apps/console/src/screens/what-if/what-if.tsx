/** What would happen after a stack of changes, by the cluster's own scheduler. */
import './what-if.css'
import { formatCount, parseQuestions, renderQuestions, shortUnitName, type ValueOf } from '@cluster/cluster-view'
import { Link, useNavigate, useSearch } from '@tanstack/react-router'
import { ActionButton } from '../../actions/action-button.tsx'
import { Effects, More, Moves, Unplaced } from '../../actions/prediction.tsx'
import { useView } from '../../data/hooks.ts'
import { GroupBy, MachineMap } from '../../map/machine-map.tsx'
import { useCopy } from '../../ui/command.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Headline, Page, SectionHead } from '../../ui/page.tsx'
import { Callout } from '../../ui/status.tsx'
import { QuestionField } from './question-field.tsx'

type Answer = ValueOf<'whatIf'>

export function WhatIfScreen() {
  const { q = '', by } = useSearch({ from: '/what-if' })
  const navigate = useNavigate({ from: '/what-if' })
  const { value: answer, error, isPending } = useView('whatIf', { q, by, limit: 20 })
  const { isCopied, copy } = useCopy()
  const questions = parseQuestions(q)
  const ask = (next: string) => navigate({ search: { q: next || undefined, by } })
  const actions = (
    <>
      <span className="tag what-if-tag" data-tone="progress">
        <Icon name="what-if" />
        Preview, changes nothing
      </span>
      <button type="button" className="button" onClick={() => copy(location.href)}>
        <Icon name={isCopied ? 'check' : 'copy'} />
        {isCopied ? 'Copied' : 'Copy link'}
      </button>
      {answer?.kind === 'answer' && answer.action && (
        <ActionButton action={answer.action.action} isDisabled={isPending}>
          {answer.action.title}
        </ActionButton>
      )}
    </>
  )
  return (
    <Page
      title="What if"
      actions={actions}
      command={answer?.command}
      error={error}
      asideWidth={332}
      aside={answer && <Details answer={answer} ask={ask} />}
    >
      {answer && (
        <>
          <QuestionField
            questions={questions.ok ? questions.value : []}
            onChange={(next) => ask(renderQuestions(next))}
          />
          <div className="what-if-answer" aria-busy={isPending}>
            <Headline detail={answer.detail}>{answer.headline}</Headline>
            {answer.kind === 'answer' && <Effects effects={answer.effects} />}
            {answer.kind === 'invalid' && (
              <Callout tone="failed">
                <p>{answer.problem}</p>
                <p>
                  Remove that question above, or{' '}
                  <Link to="/what-if" className="what-if-reset">
                    start again
                  </Link>
                  .
                </p>
              </Callout>
            )}
            <SectionHead title={answer.kind === 'answer' ? 'The cluster afterwards' : 'The cluster now'}>
              <GroupBy
                map={answer.map}
                onChange={(key) => navigate({ search: { q: q || undefined, by: key }, replace: true })}
              />
            </SectionHead>
            <MachineMap map={answer.map} />
          </div>
          <Losses by={by} />
        </>
      )}
    </Page>
  )
}

function Details({ answer, ask }: { readonly answer: Answer; readonly ask: (q: string) => void }) {
  const note = (
    <p className="note what-if-note">
      Computed in this tab by the cluster’s scheduler, and again whenever the cluster changes.
    </p>
  )
  if (answer.kind !== 'answer') {
    return (
      <>
        <SectionHead title="Try a question" />
        <div className="what-if-examples">
          {answer.examples.map(({ text, q }) => (
            <button key={q} type="button" className="button" onClick={() => ask(q)}>
              <Icon name="what-if" />
              <span className="truncate">{text}</span>
            </button>
          ))}
        </div>
        <p className="note">Questions stack: lose a machine, then try a label that makes up for it.</p>
        {note}
      </>
    )
  }
  const { unplaced, moves, stillWaiting, remedies } = answer
  const remediesOf = (unit: string) =>
    remedies
      .filter((remedy) => remedy.unit === unit)
      .map(({ text, q }) => (
        <button key={q} type="button" className="button" onClick={() => ask(q)}>
          <Icon name="plus" />
          {text}
        </button>
      ))
  return (
    <>
      <Unplaced unplaced={unplaced} hasLinks remediesOf={remediesOf} />
      <Moves moves={moves} hasLinks />
      {moves.count + unplaced.count === 0 && (
        <>
          <SectionHead title="Moves" detail="0" />
          <p className="soft">No unit would change its machine.</p>
        </>
      )}
      {stillWaiting.count > 0 && (
        <>
          <SectionHead title="Already waiting" detail={formatCount(stillWaiting.count)} />
          <ul className="moves">
            {stillWaiting.items.map((name) => (
              <li key={name} className="row">
                <span className="predicted-unit truncate">{shortUnitName(name)}</span>
                <Link to="/units/$name" params={{ name }} className="link end" aria-label={`Why does ${name} wait?`}>
                  Why?
                </Link>
              </li>
            ))}
          </ul>
          <More of={stillWaiting} />
        </>
      )}
      {note}
    </>
  )
}

function Losses({ by }: { readonly by: string | undefined }) {
  const { value: losses } = useView('losses', { limit: 36 })
  if (losses === undefined) return undefined
  const { done, total, failing, summary, machines } = losses
  return (
    <>
      <SectionHead title="Each machine, lost alone" detail={summary}>
        {done < total && <progress max={total} value={done} aria-label="Machines checked" />}
      </SectionHead>
      <div className="what-if-losses">
        {machines.map(({ id, label, tone, word, q }) => (
          <Link key={id} to="/what-if" search={{ q, by }}>
            <span className="truncate" title={label}>
              {label}
            </span>
            <small data-tone={tone}>
              <Icon name={tone === 'ok' ? 'check' : tone} />
              {word}
            </small>
          </Link>
        ))}
      </div>
      <More of={{ count: failing, items: machines }} />
    </>
  )
}

/** The stack of questions as tokens, and a combobox that adds one. */
import { type QueryOf, type Question, renderQuestions, type ValueOf } from '@cluster/cluster-view'
import { type KeyboardEvent, useEffect, useId, useRef, useState } from 'react'
import { useView } from '../../data/hooks.ts'
import { Icon } from '../../ui/icon.tsx'
import { Segmented } from '../../ui/segmented.tsx'

type Kind = QueryOf<'questionOptions'>['kind']

const kinds: readonly (readonly [kind: Kind, title: string, placeholder: string])[] = [
  ['lose', 'Lose', 'A machine, or zone=b'],
  ['drain', 'Drain', 'A machine, or zone=b'],
  ['add', 'Add', 'Metadata of a new machine'],
  ['relabel', 'Relabel', 'A machine, then disk=ssd'],
  ['edit', 'Edit a unit', 'A unit, then the change'],
]

type QuestionFieldProps = {
  readonly questions: readonly Question[]
  readonly onChange: (questions: readonly Question[]) => void
}

export function QuestionField({ questions, onChange }: QuestionFieldProps) {
  const [kind, setKind] = useState(() => kinds.find(([each]) => each === questions.at(-1)?.kind)?.[0] ?? 'lose')
  const [text, setText] = useState('')
  const [isOpen, setIsOpen] = useState(false)
  const [active, setActive] = useState(0)
  /** Enter was pressed before the options for the text had arrived. */
  const [isEntered, setIsEntered] = useState(false)
  const { value: options = [], isPending } = useView('questionOptions', { kind, text })
  const input = useRef<HTMLInputElement>(null)
  const id = useId()

  const type = (next: string, opens = true): void => {
    setText(next)
    setActive(0)
    setIsOpen(opens)
  }
  const choose = (option: ValueOf<'questionOptions'>[number] | undefined) => {
    if (option?.question === undefined) return type(option?.text ?? text)
    const added = renderQuestions([option.question])
    onChange([...questions.filter((each) => renderQuestions([each]) !== added), option.question])
    type('', false)
  }
  useEffect(() => {
    if (!isEntered || isPending) return
    setIsEntered(false)
    choose(options[active])
  })
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: options.length - 1 }[event.key]
    if (step !== undefined) {
      if (isOpen && options.length > 0) setActive((active + step) % options.length)
      setIsOpen(true)
    } else if (event.key === 'Enter') (isOpen ? setIsEntered : setIsOpen)(true)
    else if (event.key === 'Escape' && isOpen) setIsOpen(false)
    else if (event.key === 'Backspace' && text === '' && !event.repeat) onChange(questions.slice(0, -1))
    else return
    event.preventDefault()
  }

  const [, title, placeholder] = kinds.find(([each]) => each === kind) ?? []
  const isExpanded = isOpen && options.length > 0
  return (
    <div className="question">
      <Segmented
        label="Kind of question"
        options={kinds.map(([key, title]) => [key, title])}
        value={kind}
        onChange={(next) => {
          setKind(next)
          type('')
          input.current?.focus()
        }}
      />
      <div className="question-field">
        {questions.map((question, at) => (
          <button
            // biome-ignore lint/suspicious/noArrayIndexKey: an address may hold the same question twice
            key={at}
            type="button"
            className="chip"
            aria-label={`Remove: ${question.kind} ${question.args.join(' ')}`}
            onClick={() => {
              onChange(questions.toSpliced(at, 1))
              input.current?.focus()
            }}
          >
            {question.kind} <b className="truncate">{question.args.join(' ')}</b>
            <Icon name="close" />
          </button>
        ))}
        <input
          ref={input}
          role="combobox"
          aria-label={`${title}: ${placeholder}`}
          aria-expanded={isExpanded}
          aria-controls={id}
          aria-autocomplete="list"
          aria-activedescendant={isExpanded && active < options.length ? `${id}-${active}` : undefined}
          placeholder={placeholder}
          autoComplete="off"
          autoCapitalize="off"
          spellCheck={false}
          value={text}
          onChange={({ target }) => type(target.value)}
          onClick={() => setIsOpen(true)}
          onBlur={() => setIsOpen(false)}
          onKeyDown={onKeyDown}
        />
        <div id={id} className="question-options" role="listbox" aria-label="Suggestions" hidden={!isExpanded}>
          {options.map((option, at) => (
            // biome-ignore lint/a11y/useKeyWithClickEvents lint/a11y/useFocusableInteractive: the input has the focus and the keys
            <div
              key={option.text}
              id={`${id}-${at}`}
              className="row"
              role="option"
              aria-selected={at === active}
              onMouseDown={(event) => event.preventDefault()}
              onMouseMove={() => setActive(at)}
              onClick={() => choose(option)}
            >
              <span className="truncate">{option.text}</span>
              <span className="end truncate">{option.detail}</span>
            </div>
          ))}
        </div>
        {isOpen && !isPending && options.length === 0 && (
          <p className="question-options faint">
            {text === '' ? 'There is nothing to choose from' : 'Nothing matches'}
          </p>
        )}
      </div>
    </div>
  )
}

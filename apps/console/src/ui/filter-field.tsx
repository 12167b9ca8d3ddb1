import './filter-field.css'
import { formatCount, type StateCount } from '@cluster/cluster-view'
import { useNavigate } from '@tanstack/react-router'
import { type ReactNode, useEffect, useRef, useState } from 'react'
import { Icon } from './icon.tsx'
import { Empty } from './page.tsx'
import { useKey } from './use-key.ts'

type FilterFieldProps = {
  readonly label: string
  /** An example of a filter. */
  readonly placeholder: string
  /** From the address; `undefined` is the empty filter. */
  readonly value: string | undefined
  readonly onChange: (value: string | undefined) => void
}

/** The filter of a list. `/` focuses it, Escape clears it, and Enter or the down arrow go on to the list. */
export function FilterField({ label, placeholder, value = '', onChange }: FilterFieldProps) {
  const input = useRef<HTMLInputElement>(null)
  // The address follows the keys with a delay. Its echoes must not overwrite what has been typed since.
  const [text, setText] = useState(value)
  const unechoed = useRef<string[]>([])
  useEffect(() => {
    const index = unechoed.current.lastIndexOf(value)
    unechoed.current = index === -1 ? [] : unechoed.current.slice(index + 1)
    if (index === -1) setText(value)
  }, [value])
  const change = (next: string): void => {
    unechoed.current.push(next)
    setText(next)
    onChange(next || undefined)
  }
  useKey('/', () => {
    input.current?.focus()
    input.current?.select()
  })
  return (
    <label className="filter-field input">
      <Icon name="search" />
      <input
        ref={input}
        type="search"
        aria-label={label}
        aria-keyshortcuts="/"
        placeholder={placeholder}
        value={text}
        spellCheck={false}
        autoCapitalize="off"
        autoComplete="off"
        onChange={({ target }) => change(target.value)}
        onKeyDown={(event) => {
          if (event.key === 'Escape' && text !== '') change('')
          else if (event.key === 'Escape') input.current?.blur()
          else if (event.key === 'Enter' || event.key === 'ArrowDown')
            document.querySelector<HTMLElement>('.table, .log-rows > section')?.focus()
          else return
          event.preventDefault()
        }}
      />
      {text === '' && <kbd>/</kbd>}
    </label>
  )
}

type StateFiltersProps = Pick<FilterFieldProps, 'value' | 'onChange'> & { readonly states: readonly StateCount[] }

/** How many rows are in each state. A click sets the filter to that state, and a second one clears it. */
export const StateFilters = ({ states, value, onChange }: StateFiltersProps) => (
  <div className="chips end">
    {states.map(({ tone, word, count, term }) => (
      <button
        key={term}
        type="button"
        className="chip list-state"
        data-tone={tone}
        aria-pressed={value === term}
        onClick={() => onChange(value === term ? undefined : term)}
      >
        <Icon name={tone} />
        {word} <b>{formatCount(count)}</b>
      </button>
    ))}
  </div>
)

type FilteredListProps = Pick<FilterFieldProps, 'placeholder' | 'value'> &
  Readonly<{ noun: string; shown: number; omitted: number; children: ReactNode }>

/** A list that shows its first entries, under the filter that the search parameter `q` holds. */
export function FilteredList({ noun, shown, omitted, children, ...field }: FilteredListProps) {
  const navigate = useNavigate()
  const setFilter = (q: string | undefined) => navigate({ to: '.', search: { q }, replace: true })
  return (
    <>
      <div className="list-tools">
        <FilterField {...field} label={`Filter the ${noun}s`} onChange={setFilter} />
      </div>
      {shown === 0 ? <Empty title={`No ${noun} matches the filter`} /> : children}
      {omitted > 0 && (
        <p className="note">{`${formatCount(omitted)} more ${noun}s are not shown. Narrow the filter.`}</p>
      )}
    </>
  )
}

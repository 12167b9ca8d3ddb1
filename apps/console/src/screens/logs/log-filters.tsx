/** The fields that select the lines of a log. */
import { useState } from 'react'
import { useView } from '../../data/hooks.ts'
import { FilterField } from '../../ui/filter-field.tsx'
import type { LogSearch } from './log-search.ts'

type Options = readonly (readonly [value: string, text: string])[]

const priorities: Options = [
  ['', 'Any priority'],
  ['notice', 'Notice or worse'],
  ['warning', 'Warning or worse'],
  ['err', 'Error or worse'],
]

const ranges: Options = [
  ['', 'Any time'],
  ['5m', 'Last 5 minutes'],
  ['1h', 'Last hour'],
  ['24h', 'Last 24 hours'],
  ['7d', 'Last 7 days'],
]

type LogFiltersProps = {
  /** The units among whose machines the reader can choose. */
  readonly name: string | undefined
  readonly search: LogSearch
  readonly onChange: (changes: LogSearch) => void
}

export function LogFilters({ name, search: { machine, grep, priority, since, until }, onChange }: LogFiltersProps) {
  const machines = useView('logSources', { name }).value?.machines ?? []
  const [wantsCustom, setWantsCustom] = useState(false)
  const isPreset = ranges.some(([value]) => value === (since ?? ''))
  const isCustom = wantsCustom || until !== undefined || !isPreset
  return (
    <>
      <FilterField
        label="Search the log"
        placeholder="Search"
        value={grep}
        onChange={(text) => onChange({ grep: text })}
      />
      <Select
        label="Priority"
        options={priorities}
        value={priority}
        onChange={(next) => onChange({ priority: next })}
      />
      {(machines.length > 1 || machine !== undefined) && (
        <Select
          label="Machine"
          options={[['', 'All machines'], ...machines.map(({ id, label }) => [id, label] as const)]}
          value={machine}
          onChange={(next) => onChange({ machine: next })}
        />
      )}
      <Select
        label="Time range"
        options={[...ranges, ['custom', 'Custom range']]}
        value={isCustom && !(since && isPreset) ? 'custom' : since}
        onChange={(next) => {
          setWantsCustom(next === 'custom')
          if (next !== 'custom') onChange({ since: next, until: undefined })
          else if (toLocalTime(since) === '') onChange({ since: undefined })
        }}
      />
      {isCustom && (
        <div className="log-range">
          <TimeField label="From" value={since} onChange={(next) => onChange({ since: next })} />
          <TimeField label="To" value={until} onChange={(next) => onChange({ until: next })} />
        </div>
      )}
    </>
  )
}

type FieldProps = {
  readonly label: string
  readonly value: string | undefined
  readonly onChange: (value: string | undefined) => void
}

/** A value from the address that is none of the options is offered as it is. */
const Select = ({ label, options, value = '', onChange }: FieldProps & { readonly options: Options }) => (
  <select
    className="input"
    aria-label={label}
    value={value}
    onChange={({ target }) => onChange(target.value || undefined)}
  >
    {options.map(([key, text]) => (
      <option key={key} value={key}>
        {text}
      </option>
    ))}
    {!options.some(([key]) => key === value) && <option value={value}>{value.slice(0, 12)}</option>}
  </select>
)

/** The field has the reader's zone. The address has UTC, so that a link means the same everywhere. */
function TimeField({ label, value, onChange }: FieldProps) {
  // The address follows with a delay, and a field that is half filled has no value. Neither may reset the typing.
  const [typed, setTyped] = useState<string>()
  return (
    <label className="row faint">
      {label}
      <input
        className="input"
        type="datetime-local"
        step={1}
        max="9999-12-31T23:59:59"
        value={typed ?? toLocalTime(value)}
        onBlur={() => setTyped(undefined)}
        onChange={({ target }) => {
          setTyped(target.value)
          onChange(new Date(target.value).toJSON()?.replace('.000', '') ?? undefined)
        }}
      />
    </label>
  )
}

function toLocalTime(value = ''): string {
  const date = new Date(/^\d{4}-/.test(value) ? value : Number.NaN)
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toJSON()?.slice(0, 19) ?? ''
}

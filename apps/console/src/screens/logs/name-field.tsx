import './name-field.css'
import { useId } from 'react'

type NameFieldProps = {
  readonly label: string
  readonly value: string | undefined
  readonly suggestions: readonly string[]
  readonly onChange: (name: string | undefined) => void
}

/** Takes a name as fleetctl does: a unit, a template, a pattern or an application. Enter applies it. */
export function NameField({ label, value = '', suggestions, onChange }: NameFieldProps) {
  const listId = useId()
  return (
    <form
      className="name-field"
      onSubmit={(event) => {
        event.preventDefault()
        onChange(String(new FormData(event.currentTarget).get('name')).trim() || undefined)
      }}
    >
      <input
        className="input"
        name="name"
        aria-label={label}
        placeholder="shop/, web@, worker-* or a unit"
        defaultValue={value}
        list={listId}
        maxLength={256}
        spellCheck={false}
        autoCapitalize="off"
        autoComplete="off"
      />
      <datalist id={listId}>
        {suggestions.map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
      <button type="submit" className="button">
        Show
      </button>
    </form>
  )
}

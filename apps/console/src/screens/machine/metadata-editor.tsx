import { parseLabelAction } from '@cluster/cluster-view'
import { useId, useState } from 'react'
import { ActionButton, ActionForm } from '../../actions/action-button.tsx'

type MetadataEditorProps = {
  readonly machine: string
  readonly metadata: readonly (readonly [key: string, value: string])[]
}

/** Shows a machine's metadata, and changes it with the arguments of `fleetctl machine label`. */
export function MetadataEditor({ machine, metadata }: MetadataEditorProps) {
  const [text, setText] = useState('')
  const [isChecked, setIsChecked] = useState(false)
  const hintId = useId()
  const action = parseLabelAction(machine, text)
  const problem = isChecked && !action.ok ? action.error : undefined
  const change = (next: string): void => {
    setText(next)
    setIsChecked(false)
  }
  return (
    <>
      <ul className="machine-metadata">
        {metadata.map(([key, value]) => (
          <li key={key}>
            <code className="truncate" title={`${key}=${value}`}>
              {key}={value}
            </code>
            <ActionButton action={{ kind: 'label', machine, labels: [`${key}-`] }}>
              Remove<span className="machine-metadata-key"> {key}</span>
            </ActionButton>
          </li>
        ))}
      </ul>
      <ActionForm className="row machine-label">
        <input
          className="input"
          aria-label="Metadata to set"
          aria-describedby={hintId}
          aria-invalid={problem !== undefined}
          placeholder="key=value"
          spellCheck={false}
          autoCapitalize="off"
          value={text}
          onChange={({ target }) => change(target.value)}
        />
        {action.ok ? (
          <ActionButton type="submit" action={action.value} onResult={({ kind }) => kind === 'accepted' && change('')}>
            Set
          </ActionButton>
        ) : (
          <button type="submit" className="button" onClick={() => setIsChecked(true)}>
            Set
          </button>
        )}
      </ActionForm>
      <p id={hintId} className="note" data-tone={problem && 'failed'}>
        {problem ?? 'MachineMetadata= in a unit selects by these.'}
      </p>
    </>
  )
}

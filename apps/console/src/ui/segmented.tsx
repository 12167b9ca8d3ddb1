import { ToggleButton, ToggleButtonGroup } from 'react-aria-components'

type SegmentedProps<Key extends string> = {
  readonly label: string
  readonly options: readonly (readonly [key: Key, text: string])[]
  readonly value: Key | undefined
  readonly onChange: (key: Key) => void
}

/** A choice of one among a few. */
export const Segmented = <Key extends string>({ label, options, value, onChange }: SegmentedProps<Key>) => (
  <ToggleButtonGroup className="segmented" aria-label={label} selectedKeys={value === undefined ? [] : [value]}>
    {options.map(([key, text]) => (
      <ToggleButton key={key} id={key} onPress={() => onChange(key)}>
        {text}
      </ToggleButton>
    ))}
  </ToggleButtonGroup>
)

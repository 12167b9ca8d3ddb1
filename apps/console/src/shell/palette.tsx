import type { SearchResult, Status } from '@cluster/cluster-view'
import { useNavigate } from '@tanstack/react-router'
import { type KeyboardEvent, useEffect, useId, useState } from 'react'
import { useActions } from '../actions/actions.tsx'
import { useIsLive, useView } from '../data/hooks.ts'
import { Icon, type IconName } from '../ui/icon.tsx'
import { ErrorLines, StatusText } from '../ui/status.tsx'
import { screens } from './screens.ts'
import { setTheme, themes } from './theme.ts'

type Item = {
  readonly key: string
  readonly title: string
  readonly icon: IconName
  /** What kind of thing it is. */
  readonly note: string
  readonly status?: Status | undefined
  readonly isAction?: boolean
  readonly choose: () => void
}

const destinations = [...screens, ['/editor', 'Start a unit', 'plus']] as const
const notes = { unit: 'Unit', machine: 'Machine', application: 'Application', action: 'Action' } as const

type PaletteProps = { readonly close: () => void; readonly showKeys: () => void }

/** Finds screens, units, machines, applications and actions. */
export function Palette({ close, showKeys }: PaletteProps) {
  const id = useId()
  const navigate = useNavigate()
  const { start, denialOf } = useActions()
  const [text, setText] = useState('')
  const [activeKey, setActiveKey] = useState<string>()
  const { value: results = [], error, isPending } = useView('search', text)

  const andClose = (act: () => unknown) => (): void => {
    close()
    act()
  }
  const open = (target: SearchResult['target']) => {
    if (target.kind === 'action') return start(target.action)
    const { kind, name, tab } = target
    if (kind === 'unit') return navigate({ to: '/units/$name', params: { name }, search: { tab } })
    if (kind === 'machine') return navigate({ to: '/machines/$id', params: { id: name } })
    return navigate({ to: '/applications/$name', params: { name }, search: { tab } })
  }
  const fixed: readonly Omit<Item, 'key'>[] = [
    ...destinations.map(([to, title, icon]) => ({
      title,
      icon,
      note: 'Screen',
      choose: andClose(() => navigate({ to })),
    })),
    { title: 'Show the keys', icon: 'keys', note: 'Help', choose: showKeys },
    ...themes.map(([key, name]) => ({
      title: `${name} theme`,
      icon: 'theme' as const,
      note: 'Setting',
      choose: andClose(() => setTheme(key)),
    })),
  ]
  const words = text.toLowerCase().split(' ')
  const items: readonly Item[] = [
    ...fixed
      .filter(({ title }) => words.every((word) => ` ${title.toLowerCase()}`.includes(` ${word}`)))
      .map((item) => ({ ...item, key: item.title })),
    ...results.map(({ target, ...result }): Item => {
      const item = { ...result, note: notes[target.kind], choose: andClose(() => open(target)) }
      if (target.kind !== 'action') return { ...item, icon: target.kind }
      return denialOf(target.action) === undefined
        ? { ...item, icon: 'arrow', isAction: true }
        : { ...item, icon: 'lock', note: 'Not allowed' }
    }),
  ]
  const index = Math.max(
    0,
    items.findIndex(({ key }) => key === activeKey),
  )

  // Enter waits for the answer to the whole text. Otherwise a fast typist would get a result of its beginning.
  const [isEntered, setIsEntered] = useState(false)
  const isWaiting = useIsLive() && isPending
  useEffect(() => {
    if (!isEntered || isWaiting) return
    setIsEntered(false)
    // The reader has not seen these results, so an action runs only if it is the only one.
    if (items.length === 1 || items[index]?.isAction !== true) items[index]?.choose()
  })
  const onKeyDown = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: items.length - 1 }[event.key]
    if (event.nativeEvent.isComposing) return
    if (event.key === 'Enter' && isWaiting) setIsEntered(true)
    else if (event.key === 'Enter') items[index]?.choose()
    else if (step === undefined) return
    else {
      const next = (index + step) % items.length
      setActiveKey(items[next]?.key)
      document.getElementById(`${id}${next}`)?.scrollIntoView({ block: 'nearest' })
    }
    event.preventDefault()
  }

  return (
    <>
      <div className="palette-field">
        <Icon name="search" />
        <input
          // biome-ignore lint/a11y/noAutofocus: the dialog is opened in order to type
          autoFocus
          role="combobox"
          aria-label="Find or do"
          aria-expanded={items.length > 0}
          aria-controls={id}
          aria-activedescendant={items.length > 0 ? `${id}${index}` : undefined}
          placeholder="A name, or an action such as “drain” or “log web”"
          value={text}
          spellCheck={false}
          autoCapitalize="off"
          autoComplete="off"
          onChange={({ target }) => {
            setText(target.value)
            setActiveKey(undefined)
          }}
          onKeyDown={onKeyDown}
        />
        <kbd>Esc</kbd>
      </div>
      {error && <ErrorLines lines={error} />}
      {items.length === 0 && <p className="palette-none">Nothing in this cluster has such a name.</p>}
      <div id={id} className="palette-items" role="listbox" aria-label="Results" hidden={items.length === 0}>
        {items.map(({ key, title, icon, note, status, choose }, at) => (
          // biome-ignore lint/a11y/useKeyWithClickEvents: the field handles the keys
          // biome-ignore lint/a11y/useFocusableInteractive: the field has the focus, and names its active descendant
          <div
            key={key}
            id={`${id}${at}`}
            className="row"
            role="option"
            aria-selected={at === index}
            onPointerMove={() => setActiveKey(key)}
            onClick={choose}
          >
            <Icon name={icon} />
            <span className="truncate">{title}</span>
            {status && status.tone !== 'ok' && <StatusText {...status} className="palette-status row" />}
            <span className="palette-note end">{note}</span>
          </div>
        ))}
      </div>
    </>
  )
}

import { type ReactNode, useEffect, useState } from 'react'
import { Autocomplete, Button, Input, Menu, MenuItem, MenuTrigger, Popover, SearchField } from 'react-aria-components'
import { Icon } from '../ui/icon.tsx'
import type { Control } from './model/controls.ts'
import type { MenuEntry, MenuName } from './model/menus.ts'
import type { PlaygroundState } from './model/playground.ts'
import type { PlaygroundCalls } from './protocol.ts'

type DropdownProps = { readonly title: string; readonly className: string; readonly children: ReactNode }

const Dropdown = ({ title, className, children }: DropdownProps) => (
  <MenuTrigger>
    <Button className={className}>
      {title}
      <Icon name="down" />
    </Button>
    <Popover className="toolbar-menu" placement="bottom start" offset={4}>
      {children}
    </Popover>
  </MenuTrigger>
)

/** Choosing a scene starts it afresh, also the one that is shown. */
export const SceneMenu = ({ state: { scene, scenes } }: { readonly state: PlaygroundState }) => (
  <Dropdown title={`Scene: ${scenes.find(({ name }) => name === scene)?.title}`} className="button">
    <Menu onAction={(name) => location.assign(`#scene=${name}`)}>
      {scenes.map(({ name, title, description }) => (
        <MenuItem key={name} id={name} textValue={title} className="toolbar-scene">
          <b>{title}</b>
          <small>{description}</small>
        </MenuItem>
      ))}
    </Menu>
  </Dropdown>
)

type ControlMenuProps = {
  readonly playground: PlaygroundCalls
  readonly name: MenuName
  readonly title: string
  /** A long menu has a filter. */
  readonly isLong?: boolean
  readonly onControl: (control: Control) => void
}

export const ControlMenu = (props: ControlMenuProps) => (
  <Dropdown title={props.title} className="button quiet">
    <Entries {...props} />
  </Dropdown>
)

function Entries({ playground, name, isLong, onControl }: ControlMenuProps) {
  const [filter, setFilter] = useState('')
  const [entries, setEntries] = useState<readonly MenuEntry[]>()
  useEffect(() => {
    void playground.menu(name, filter).then(setEntries)
  }, [playground, name, filter])
  // A menu puts the focus on its first entry when it is mounted.
  if (entries === undefined) return null
  const menu = (
    <Menu renderEmptyState={() => <p className="faint">Nothing found</p>}>
      {entries.map(({ label, detail, control }) => (
        <MenuItem key={label + detail} id={label + detail} textValue={label} onAction={() => onControl(control)}>
          <span className="truncate">{label}</span>
          <small className="truncate">{detail}</small>
        </MenuItem>
      ))}
    </Menu>
  )
  if (!isLong) return menu
  return (
    <Autocomplete inputValue={filter} onInputChange={setFilter}>
      <SearchField aria-label="Filter" autoFocus>
        <Input className="input" placeholder="Filter" />
      </SearchField>
      {menu}
    </Autocomplete>
  )
}

/** The selected rows of a list, by name, and the bar with their actions. */
import './selection.css'
import { type ParsedLocation, useLocation, useRouter } from '@tanstack/react-router'
import { type ReactNode, useMemo } from 'react'
import { textParam } from '../shell/search-params.ts'
import { Icon } from './icon.tsx'
import { useKey } from './use-key.ts'

declare module '@tanstack/react-router' {
  interface HistoryState {
    readonly selected?: string | undefined
  }
}

/** A longer selection would make the address too long to read or to send. */
const addressLengthMax = 500

const readText = ({ search, state }: ParsedLocation<{ selected?: unknown }>): string =>
  textParam(search.selected) ?? state.selected ?? ''
const parseNames = (text: string): Set<string> => new Set(text.split(',').filter(Boolean))

/**
 * A short selection is in the address. A long one is in the state of the history entry, which also survives a reload;
 * a screen keeps it by navigating with `state: true`.
 */
export function useSelection() {
  const router = useRouter()
  const text = useLocation({ select: readText })
  const select = (names: Iterable<string>): void => {
    // With the last comma, the router never reads an ID as a number.
    const next = [...names].map((name) => `${name},`).join('')
    const isShort = next.length <= addressLengthMax
    void router.navigate({
      to: '.',
      search: (search) => ({ ...search, selected: (isShort && next) || undefined }),
      state: { selected: isShort ? undefined : next },
      replace: true,
      resetScroll: false,
    })
  }
  return {
    selected: useMemo((): ReadonlySet<string> => parseNames(text), [text]),
    clear: (): void => select([]),
    /** Removes the names if all of them are selected, and adds them otherwise. */
    toggle(names: readonly string[]): void {
      const before = parseNames(readText(router.latestLocation))
      const isRemoval = names.every((name) => before.has(name))
      for (const name of names) before[isRemoval ? 'delete' : 'add'](name)
      select(before)
    },
  }
}

type SelectionBarProps = { readonly text: string; readonly onClear: () => void; readonly children: ReactNode }

/** Its children are the buttons that act on the selection. */
export function SelectionBar({ text, onClear, children }: SelectionBarProps) {
  useKey('Escape', onClear)
  return (
    <section className="selection" aria-label="Selection">
      <b>{text}</b>
      <div className="row end">
        {children}
        <button type="button" className="button quiet" aria-label="Clear the selection" onClick={onClear}>
          <Icon name="close" />
        </button>
      </div>
    </section>
  )
}

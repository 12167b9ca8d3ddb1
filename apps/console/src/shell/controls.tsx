/** What the shell offers on every screen: the palette, the list of keys, the theme, and where the focus goes. */
import './controls.css'
import { useRouter } from '@tanstack/react-router'
import { type ComponentType, useEffect, useEffectEvent, useState } from 'react'
import { Icon } from '../ui/icon.tsx'
import { useKey } from '../ui/use-key.ts'
import { focusScreen, recoverLostFocus } from './focus.ts'
import type { OverlayName, OverlayProps } from './overlays.tsx'
import { setTheme, themes, useTheme } from './theme.ts'

const loadOverlays = () => import('./overlays.tsx')
/** A failed download is reported when the overlay is opened. */
const preload = (): void => void loadOverlays().catch(() => undefined)
const paletteKey = /Mac|iPhone|iPad/.test(navigator.userAgent) ? '⌘K' : 'Ctrl K'

/** The button of the palette. It also owns the keys that open the palette and the list of keys. */
export function FindButton() {
  const [open, setOpen] = useState<{ readonly name: OverlayName; readonly Overlay: ComponentType<OverlayProps> }>()
  const [hasFailed, setHasFailed] = useState(false)
  const show = (name: OverlayName | undefined): void => {
    setHasFailed(false)
    if (name === undefined) setOpen(undefined)
    else
      loadOverlays().then(
        ({ overlays }) => setOpen({ name, Overlay: overlays[name] }),
        () => setHasFailed(true),
      )
  }
  useKey('?', () => show('keys'))
  const onKeyDown = useEffectEvent((event: KeyboardEvent) => {
    // The code arrives between the modifier and the K, so that no letter of the search is lost.
    if (event.key === 'Control' || event.key === 'Meta') preload()
    if (event.key.toLowerCase() !== 'k' || !(event.ctrlKey || event.metaKey) || event.shiftKey || event.altKey) return
    if (event.defaultPrevented) return
    event.preventDefault()
    show(open?.name === 'palette' ? undefined : 'palette')
  })
  useEffect(() => {
    addEventListener('keydown', onKeyDown)
    return () => removeEventListener('keydown', onKeyDown)
  }, [])
  return (
    <>
      <button
        type="button"
        className="nav-find"
        aria-haspopup="dialog"
        aria-keyshortcuts="Control+K Meta+K"
        onPointerEnter={preload}
        onClick={() => show('palette')}
      >
        <Icon name="search" />
        <span className="truncate">{hasFailed ? 'Reload the page' : 'Find or do…'}</span>
        <kbd className="end">{paletteKey}</kbd>
      </button>
      {open && <open.Overlay show={show} paletteKey={paletteKey} />}
    </>
  )
}

export const ThemeChoice = () => (
  <div>
    <Icon name="theme" />
    <label htmlFor="theme">Theme</label>
    <select id="theme" className="nav-theme end" value={useTheme()} onChange={({ target }) => setTheme(target.value)}>
      {themes.map(([key, text]) => (
        <option key={key} value={key}>
          {text}
        </option>
      ))}
    </select>
    <Icon name="down" />
  </div>
)

/** The first tab stop. It also moves the focus to each new screen, unless that has taken the focus itself. */
export function SkipLink() {
  const router = useRouter()
  useEffect(recoverLostFocus, [])
  useEffect(
    () =>
      router.subscribe('onRendered', ({ fromLocation, pathChanged }) => {
        if (fromLocation !== undefined && pathChanged && !document.activeElement?.matches('main *')) focusScreen()
      }),
    [router],
  )
  // A link to a fragment would change the screen, because the router owns the fragment.
  return (
    <button type="button" className="button skip-link" onClick={focusScreen}>
      Skip to the content
    </button>
  )
}

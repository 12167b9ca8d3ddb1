/** The reader's choice of light or dark, which this browser remembers. */
import { useSyncExternalStore } from 'react'

export const themes = [
  ['system', 'System'],
  ['light', 'Light'],
  ['dark', 'Dark'],
] as const

type Theme = (typeof themes)[number][0]

const storageKey = 'theme'
const root = document.documentElement
const toTheme = (text: string | null | undefined): Theme => themes.find(([key]) => key === text)?.[0] ?? 'system'

/** Applies the remembered theme. Call it before the first paint. */
export function restoreTheme(): void {
  root.dataset['theme'] = toTheme(withStorage((storage) => storage.getItem(storageKey)))
}

export function setTheme(text: string): void {
  root.dataset['theme'] = toTheme(text)
  withStorage((storage) => storage.setItem(storageKey, toTheme(text)))
}

/** A browser that blocks site data throws. The choice then lasts until the page is closed. */
function withStorage<Value>(use: (storage: Storage) => Value): Value | undefined {
  try {
    return use(localStorage)
  } catch {
    return undefined
  }
}

function subscribe(onChange: () => void): () => void {
  const observer = new MutationObserver(onChange)
  observer.observe(root, { attributeFilter: ['data-theme'] })
  return () => observer.disconnect()
}

export const useTheme = (): Theme => useSyncExternalStore(subscribe, () => toTheme(root.dataset['theme']))

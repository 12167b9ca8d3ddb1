import type { Draft } from '@cluster/cluster-view'
import { useState } from 'react'

/** `name` is the one that has been typed for a new unit. */
type Work = { readonly name?: string | undefined; readonly draft?: Draft | undefined }

/** The unsaved work on a unit. It survives a reload, and ends with the tab, because unit files may hold secrets. */
export function useDraft(unit: string | undefined): readonly [Work, (work: Work) => void] {
  const key = `draft:${unit ?? ''}`
  const [work, setWork] = useState((): Work => {
    try {
      return JSON.parse(sessionStorage.getItem(key) ?? '{}')
    } catch {
      return {}
    }
  })
  const keep = (next: Work): void => {
    setWork(next)
    try {
      sessionStorage.setItem(key, JSON.stringify(next))
    } catch {
      // The storage is full or turned off. The draft then lasts as long as the screen.
    }
  }
  return [work, keep]
}

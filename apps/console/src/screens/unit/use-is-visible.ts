import { useSyncExternalStore } from 'react'

function subscribe(listener: () => void): () => void {
  document.addEventListener('visibilitychange', listener)
  return () => document.removeEventListener('visibilitychange', listener)
}

/** Whether the browser tab is in sight. A hidden one must not keep fleetd busy, nor take one of the six connections. */
export const useIsVisible = (): boolean => useSyncExternalStore(subscribe, () => !document.hidden)

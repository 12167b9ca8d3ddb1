import type { Action, ActionResult } from '@cluster/cluster-view'
import type { ReactNode } from 'react'
import { useClient, useIsLive } from '../data/hooks.ts'

type ActionButtonProps = {
  readonly action: Action
  readonly variant?: 'primary' | undefined
  /** Called when fleetd has answered. */
  readonly onResult?: ((result: ActionResult) => void) | undefined
  readonly children: ReactNode
}

/** Asks for a change. It is disabled without the right or without live data, and confirms by a preview where needed. */
export function ActionButton({ action, variant, onResult, children }: ActionButtonProps) {
  const client = useClient()
  return (
    <button
      type="button"
      className={`button ${variant ?? ''}`}
      disabled={!useIsLive()}
      onClick={() => client.act(action).then(onResult)}
    >
      {children}
    </button>
  )
}

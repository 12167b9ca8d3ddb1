import type { Action, ActionResult } from '@cluster/cluster-view'
import { lazy, type ReactNode, Suspense, useRef, useState } from 'react'
import { Icon } from '../ui/icon.tsx'
import { useActions } from './actions.tsx'

/** If its file cannot be loaded, as without a connection, the button still has its description. */
const Denial = lazy(() =>
  import('./denial.tsx').then(
    ({ Denial }) => ({ default: Denial }),
    () => ({ default: () => undefined }),
  ),
)

type ActionButtonProps = {
  readonly action: Action
  readonly variant?: 'primary' | undefined
  /** `submit` lets Enter in a field of the surrounding `ActionForm` press the button. */
  readonly type?: 'submit'
  /** Its full name, for one of many buttons with the same text. */
  readonly label?: string
  /** For input that is not valid yet. */
  readonly isDisabled?: boolean | undefined
  /** Called when fleetd has answered. */
  readonly onResult?: ((result: ActionResult) => void) | undefined
  readonly children: ReactNode
}

/**
 * Asks for a change, and confirms it by a preview where needed. Without the right or without live data it is disabled,
 * stays focusable, and says why.
 */
export function ActionButton({
  action,
  variant,
  type,
  label,
  isDisabled = false,
  onResult,
  children,
}: ActionButtonProps) {
  const { start, denialOf, isAsked } = useActions()
  const [denial, isPending] = [denialOf(action), isAsked(action)]
  const button = useRef<HTMLButtonElement>(null)
  const [isPointedAt, setIsPointedAt] = useState(false)
  return (
    <>
      <button
        ref={button}
        onPointerEnter={() => setIsPointedAt(true)}
        onPointerLeave={() => setIsPointedAt(false)}
        onFocus={({ target }) => target.matches(':focus-visible') && setIsPointedAt(true)}
        onBlur={() => setIsPointedAt(false)}
        onKeyDown={({ key }) => key === 'Escape' && setIsPointedAt(false)}
        type={type ?? 'button'}
        className={`button ${variant ?? ''}`}
        aria-label={isPending ? undefined : label}
        aria-disabled={denial !== undefined || isPending || isDisabled}
        aria-description={denial}
        onClick={() => isPending || isDisabled || start(action, onResult)}
      >
        {isPending ? (
          <>
            <Icon name="progress" />
            Requested
          </>
        ) : (
          children
        )}
      </button>
      <Suspense>{isPointedAt && denial !== undefined && <Denial button={button} text={denial} />}</Suspense>
    </>
  )
}

/** Fields with the button that acts on them. */
export const ActionForm = (props: { readonly className: string; readonly children: ReactNode }) => (
  <form {...props} noValidate onSubmit={(event) => event.preventDefault()} />
)

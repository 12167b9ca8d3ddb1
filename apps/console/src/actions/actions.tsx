/** The flow of every action: rights, preview, confirmation, and progress. It lives above the screens, and outlasts them. */
import './actions.css'
import { type Action, type ActionResult, type ActionStatus, findDenial, type Identity } from '@cluster/cluster-view'
import { assert } from '@cluster/prelude'
import { createContext, lazy, type ReactNode, Suspense, use, useEffect, useMemo, useState } from 'react'
import { useIsLive, useView } from '../data/hooks.ts'
import { Icon } from '../ui/icon.tsx'
import { StatusTag } from '../ui/status.tsx'

const Confirmation = lazy(async () => ({ default: (await import('./confirmation.tsx')).Confirmation }))

type Actions = {
  readonly identity: Identity | undefined
  /** Previews the action, asks for confirmation if it moves or stops something, and sends it. */
  readonly start: (action: Action, onResult?: (result: ActionResult) => void) => void
  /** Why the action is not possible now: the role that it takes, or that the data is not live. */
  readonly denialOf: (action: Action) => string | undefined
  /** Whether the action was sent, and the cluster does not show its effect yet. */
  readonly isAsked: (action: Action) => boolean
}

const ActionsContext = createContext<Actions | undefined>(undefined)

/** Starts actions from a palette or a menu. For a button, use `ActionButton`. */
export function useActions(): Actions {
  const actions = use(ActionsContext)
  assert(actions !== undefined, 'components are rendered inside ActionsProvider')
  return actions
}

type Request = { readonly id: number; readonly action: Action; readonly onResult: Parameters<Actions['start']>[1] }

export function ActionsProvider({ children }: { readonly children: ReactNode }) {
  const isLive = useIsLive()
  const { value: identity } = useView('identity', undefined)
  const { value: activity } = useView('activity', undefined)
  const [request, setRequest] = useState<Request>()
  const [dismissed, setDismissed] = useState<readonly number[]>([])
  const [denied, setDenied] = useState<Action>()
  // A failure shows again, also if its entry was dismissed while it was only asked for.
  const keyOf = ({ id, tone }: ActionStatus): number => (tone === 'failed' ? -id : id)
  const shown = activity?.filter((status) => !dismissed.includes(keyOf(status))) ?? []
  const askedKey = JSON.stringify(
    shown.flatMap(({ tone, action }) => (tone === 'progress' ? JSON.stringify(action) : [])),
  )

  const actions = useMemo((): Actions => {
    const asked: readonly string[] = JSON.parse(askedKey)
    const denialOf = (action: Action) =>
      isLive ? identity && findDenial(identity, action) : 'Actions are disabled until the data is live'
    return {
      identity,
      denialOf,
      isAsked: (action) => asked.length > 0 && asked.includes(JSON.stringify(action)),
      start(action, onResult) {
        setDenied(denialOf(action) === undefined ? undefined : action)
        if (denialOf(action) === undefined) setRequest((before) => ({ id: (before?.id ?? 0) + 1, action, onResult }))
      },
    }
  }, [isLive, identity, askedKey])

  // The notice ends with its reason, as when the data is live again.
  const denial = denied && actions.denialOf(denied)
  if (denied !== undefined && denial === undefined) setDenied(undefined)

  const needsTab = activity?.some(({ needsSession }) => needsSession) === true
  useEffect(() => {
    const warn = (event: Event): void => event.preventDefault()
    if (needsTab) addEventListener('beforeunload', warn)
    return () => removeEventListener('beforeunload', warn)
  }, [needsTab])

  return (
    <ActionsContext value={actions}>
      {children}
      <Suspense>
        {request && (
          <Confirmation
            key={request.id}
            action={request.action}
            denial={actions.denialOf(request.action)}
            onResult={request.onResult}
            onClose={() => setRequest(undefined)}
          />
        )}
      </Suspense>
      {(shown.length > 0 || denial !== undefined) && (
        <section className="tray" aria-label="Your actions">
          {shown.slice(-4).map((status) => (
            <Notice
              key={status.id}
              {...status}
              onDismiss={() => setDismissed((ids) => [...ids.slice(-40), keyOf(status)])}
            />
          ))}
          {denial && (
            <Notice
              tone="failed"
              word="Not allowed"
              title="Nothing was changed"
              lines={[denial]}
              onDismiss={() => setDenied(undefined)}
            />
          )}
        </section>
      )}
    </ActionsContext>
  )
}

type NoticeProps = Pick<ActionStatus, 'tone' | 'word' | 'title' | 'lines'> & {
  readonly command?: string
  readonly onDismiss: () => void
}

const Notice = ({ tone, word, title, lines, command, onDismiss }: NoticeProps) => (
  <div className="notice">
    <div className="row">
      <StatusTag tone={tone} word={word} />
      <b className="truncate">{title}</b>
      <button type="button" className="button quiet end" aria-label={`Dismiss: ${title}`} onClick={onDismiss}>
        <Icon name="close" />
      </button>
    </div>
    {lines.length > 0 && (
      <p key={tone} role={tone === 'failed' ? 'alert' : undefined}>
        {lines.join('\n')}
      </p>
    )}
    {command && <code className="truncate">$ {command}</code>}
  </div>
)

/** The user and the roles, for the foot of the navigation. */
export function SignedInUser() {
  const { identity } = useActions()
  if (identity === undefined) return undefined
  const roles = identity.isReadOnly ? 'read-only' : identity.roles.join(', ')
  return (
    <div title={`${identity.name}: ${roles}`}>
      <Icon name="user" />
      <span className="truncate">{identity.name}</span>
      <span className="end truncate">{roles}</span>
    </div>
  )
}

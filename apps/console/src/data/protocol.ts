/** The messages between the page and the worker that owns the data. */
import type { Action, ActionResult, QueryOf, Session, ViewName, ViewUpdate } from '@cluster/cluster-view'

export type PageMessage =
  /** `key` is that of the session with `fleetctl console`. */
  | { readonly kind: 'open'; readonly key: string | undefined }
  | { readonly kind: 'subscribe'; readonly id: number; readonly name: ViewName; readonly query: QueryOf<ViewName> }
  | { readonly kind: 'visibility'; readonly isHidden: boolean }
  | { readonly kind: 'unsubscribe'; readonly id: number }
  | { readonly kind: 'act'; readonly id: number; readonly action: Action }

export type WorkerMessage = { readonly id: number; readonly reply: ViewUpdate<unknown> | ActionResult }

/** Answers the page's messages from a session, which `open` creates. Call it in a worker. */
export function serveSession(open: (key: string | undefined) => Session | Promise<Session>): void {
  const subscriptions = new Map<number, () => void>()
  const post = (message: WorkerMessage): void => postMessage(message)
  let opening: Session | Promise<Session> | undefined
  addEventListener('message', async ({ data: message }: MessageEvent<PageMessage>) => {
    if (message.kind === 'open') opening = open(message.key)
    const session = await opening
    if (session === undefined) return
    if (message.kind === 'subscribe') {
      const { id, name, query } = message
      subscriptions.set(
        id,
        session.subscribe(name, query, (reply) => post({ id, reply })),
      )
    } else if (message.kind === 'unsubscribe') {
      subscriptions.get(message.id)?.()
      subscriptions.delete(message.id)
    } else if (message.kind === 'visibility') session.setPaused(message.isHidden)
    else if (message.kind === 'act') post({ id: message.id, reply: await session.act(message.action) })
  })
}

/** The page's side of the worker. */
import type { Action, ActionResult, Session } from '@cluster/cluster-view'
import type { PageMessage, WorkerMessage } from './protocol.ts'

export type WorkerClient = Pick<Session, 'subscribe' | 'act'> & {
  readonly worker: Worker
  readonly post: (message: PageMessage) => void
}

type TrustedTypes = {
  readonly createPolicy: (name: string, rules: UrlPolicy) => UrlPolicy
}
type UrlPolicy = { readonly createScriptURL: (url: string) => string }

/** Starts the worker at `url`, which is a constant of the build. */
export function connectWorker(url: string): WorkerClient {
  // The page's only Trusted Types policy. It yields this one address, whatever it is asked.
  const rules: UrlPolicy = { createScriptURL: () => url }
  const policy = (globalThis as { trustedTypes?: TrustedTypes }).trustedTypes?.createPolicy('worker', rules) ?? rules
  const worker = new Worker(policy.createScriptURL(url), { type: 'module' })
  const listeners = new Map<number, (reply: never) => void>()
  let lastId = 0
  const postVisibility = (): void => post({ kind: 'visibility', isHidden: document.hidden })
  const post = (message: PageMessage): void => {
    worker.postMessage(message)
    // The tab may have been opened in the background.
    if (message.kind === 'open') postVisibility()
  }
  document.addEventListener('visibilitychange', postVisibility)
  // Each ID has one kind of reply, which its listener expects.
  worker.addEventListener('message', ({ data }: MessageEvent<WorkerMessage>) =>
    listeners.get(data.id)?.(data.reply as never),
  )
  // An exception in a running worker is an ErrorEvent, and the worker goes on.
  let loadFailure: { readonly error: readonly string[] } | undefined
  worker.addEventListener('error', (event) => {
    if (event instanceof ErrorEvent) return
    loadFailure = { error: ['a part of the console could not be loaded', 'reload the page'] }
    for (const listener of listeners.values()) listener(loadFailure as never)
  })
  return {
    worker,
    post,
    subscribe(name, query, listener) {
      const id = ++lastId
      listeners.set(id, listener)
      if (loadFailure === undefined) post({ kind: 'subscribe', id, name, query })
      else listener(loadFailure)
      return () => {
        listeners.delete(id)
        post({ kind: 'unsubscribe', id })
      }
    },
    act: (action: Action) =>
      new Promise((resolve) => {
        const id = ++lastId
        listeners.set(id, (result: ActionResult) => {
          listeners.delete(id)
          resolve(result)
        })
        post({ kind: 'act', id, action })
      }),
  }
}

/** How components get data from the worker. */
import type { QueryOf, ValueOf, ViewName } from '@cluster/cluster-view'
import { assert } from '@cluster/prelude'
import { createContext, use, useEffect, useLayoutEffect, useState } from 'react'
import type { WorkerClient } from './client.ts'

export const ClientContext = createContext<WorkerClient | undefined>(undefined)

export function useClient(): WorkerClient {
  const client = use(ClientContext)
  assert(client !== undefined, 'components are rendered inside ClientContext')
  return client
}

export type ViewState<Value> = {
  /** `undefined` until the first answer. After a change of the query, the previous answer stays until the next one. */
  readonly value: Value | undefined
  /** Why the view has failed, one line each. `value` is then the last good one. */
  readonly error: readonly string[] | undefined
  /** Whether `value` answers an earlier query. */
  readonly isPending: boolean
}

/** Subscribes to a view of `@cluster/cluster-view`. The query is compared by value. */
export function useView<Name extends ViewName>(name: Name, query: QueryOf<Name>): ViewState<ValueOf<Name>> {
  const client = useClient()
  const key = JSON.stringify({ query })
  const [state, setState] = useState<{ key?: string; value?: ValueOf<Name> | undefined; error?: readonly string[] }>({})
  // A layout effect, so that the worker computes the answer while the browser lays out and paints the skeleton.
  useLayoutEffect(
    () =>
      client.subscribe(name, JSON.parse(key).query, (update) =>
        setState((before) => ({ key, value: before.key === key ? before.value : undefined, ...update })),
      ),
    [client, name, key],
  )
  return { value: state.value, error: state.error, isPending: state.key !== key }
}

/** Becomes true after the first frame in which `isReady` holds, and stays so. */
export function useHasPainted(isReady: boolean): boolean {
  const [hasPainted, setHasPainted] = useState(false)
  useEffect(() => {
    if (isReady) requestAnimationFrame(() => setTimeout(setHasPainted, 0, true))
  }, [isReady])
  return hasPainted
}

/** Whether the data is current. Actions are off while it is not. */
export const useIsLive = (): boolean => use(LiveContext)

export const LiveContext = createContext(false)

/** A session on a cluster in virtual time. */
import { createTestCluster, type TestCluster, type TestClusterOptions } from '@cluster/testing/internal'
import { openSession } from '../src/session.ts'
import type { QueryOf, ValueOf, ViewName } from '../src/views.ts'

/** Starts a cluster and a session. `read` gives the value that a view has after `afterMs` of virtual time. */
export async function openTestSession(options: TestClusterOptions = {}) {
  const cluster = await createTestCluster(options)
  const session = openSession({ fleet: cluster.client, clock: cluster.clock })
  return {
    cluster,
    session,
    async start(name: string, text = '[Service]\nExecStart=/bin/true\n'): Promise<void> {
      await cluster.wait(cluster.client.putUnit(name, { text, targetState: 'launched' }))
    },
    async read<Name extends ViewName>(name: Name, query: QueryOf<Name>, afterMs = 1500): Promise<ValueOf<Name>> {
      let received = (): void => undefined
      const first = new Promise<void>((resolve) => {
        received = resolve
      })
      let latest: { readonly value: ValueOf<Name> } | { readonly error: readonly string[] } = { error: ['no value'] }
      const unsubscribe = session.subscribe(name, query, (update) => {
        latest = update
        received()
      })
      await cluster.wait(first)
      await cluster.wait(cluster.clock.sleep(afterMs))
      unsubscribe()
      return unwrap(latest)
    },
    async [Symbol.asyncDispose]() {
      await cluster.wait(Promise.resolve(session[Symbol.asyncDispose]()))
      await cluster[Symbol.asyncDispose]()
    },
  }
}

/** Advances virtual time until the condition holds. */
export async function passUntil(cluster: Pick<TestCluster, 'clock' | 'wait'>, holds: () => boolean): Promise<void> {
  const look = async (): Promise<void> => {
    while (!holds()) await cluster.clock.sleep(50)
  }
  await cluster.wait(look())
}

function unwrap<Value>(update: { readonly value: Value } | { readonly error: readonly string[] }): Value {
  if ('error' in update) throw new Error(update.error.join('\n'))
  return update.value
}

/** `/livez` and `/readyz`, with etcd's checks and texts: `?verbose`, `?exclude=CHECK`, and a path for each check. */
import type { Timers } from '@cluster/replica/internal'
import type { Replica } from '../replica/replica.ts'
import type { RouteHandler } from './api-ports.ts'
import { respondPlainError } from './plain-answers.ts'

/** Resolves with the reason why the check fails, or with undefined. */
type Check = () => Promise<string | undefined>

/** Returns the handler of each path. @param timeoutMs how long a linearizable read may take */
export function createProbeHandlers(replica: Replica, timers: Timers, timeoutMs = 1000): [string, RouteHandler][] {
  const live: Record<string, Check> = {
    // The state is in memory, so a member that answers at all can read it.
    serializable_read: async () => undefined,
  }
  const ready: Record<string, Check> = {
    data_corruption: async () =>
      replica.v3.store.alarms.some(({ type }) => type === 'corrupt')
        ? 'alarm activated: CORRUPT'
        : replica.status.isForked
          ? 'a second cluster has the same ID'
          : undefined,
    ...live,
    linearizable_read: () =>
      new Promise((resolve) => {
        if (replica.status.leaderId === undefined) return resolve('etcdserver: no leader')
        const cancel = timers.after(timeoutMs, () => resolve('etcdserver: request timed out'))
        replica.readIndex((failure) => {
          cancel()
          resolve(failure)
        })
      }),
  }
  return Object.entries({ '/livez': live, '/readyz': ready }).flatMap(([path, checks]): [string, RouteHandler][] => [
    [path, handlerOf(Object.entries(checks))],
    ...Object.entries(checks).map((one): [string, RouteHandler] => [`${path}/${one[0]}`, handlerOf([one])]),
  ])
}

const handlerOf =
  (checks: readonly (readonly [string, Check])[]): RouteHandler =>
  (exchange, _path, query) => {
    const parameters = new URLSearchParams(query)
    const chosen = checks.filter(([name]) => !parameters.getAll('exclude').includes(name))
    void Promise.all(chosen.map(([, check]) => check())).then((reasons) => {
      const lines = chosen.map(([name], at) =>
        reasons[at] === undefined ? `[+]${name} ok\n` : `[-]${name} failed: ${reasons[at]}\n`,
      )
      if (reasons.some((reason) => reason !== undefined)) respondPlainError(exchange, 503, `${lines.join('')}\n`)
      else respondPlainError(exchange, 200, `${parameters.has('verbose') ? lines.join('') : ''}ok\n`)
    })
  }

/** `POST /clock/reset` (not in etcd) corrects the cluster's TTL clock; see `resetClock`. It needs the role root. */
import { byteStringOf, describeError, isClusterError } from '@cluster/prelude'
import type { Replica } from '../replica/replica.ts'
import { resetClock } from '../replica/reset-clock.ts'
import type { Authorizer, RouteHandler } from './api-ports.ts'
import { respondJson, respondJsonError, respondNoPermission } from './plain-answers.ts'

export function createClockResetHandler(replica: Replica, authorizer: Authorizer): RouteHandler {
  return (exchange) => {
    authorizer.check(exchange, { kind: 'root' }, (permission) => {
      if (permission !== 'allowed') return respondNoPermission(exchange, permission)
      resetClock(replica).then(
        (movedMs) => respondJson(exchange, 200, `${JSON.stringify({ movedMs })}\n`),
        (error: unknown) => {
          const status = isClusterError(error, 'kv-server/clocks-disagree') ? 409 : 500
          respondJsonError(exchange, status, byteStringOf(describeError(error).join('; ')))
        },
      )
    })
  }
}

/** Keeps checking the right of a caller whose stream is open. */
import { decideAccess } from '@cluster/auth'
import { type FleetAccess, fleetAccessRules } from '@cluster/auth/internal'
import type { HttpRequest } from '@cluster/http'
import { authenticate, reauthorizeEveryMs } from './access.ts'
import type { ApiContext } from './context.ts'

/**
 * Resolves when the signal fires, or the caller has lost the credential or the right. While the store is away, the users
 * that this fleetd saw last count.
 */
export async function untilAccessEnds(
  context: ApiContext,
  request: HttpRequest,
  access: FleetAccess,
  signal: AbortSignal,
) {
  for (;;) {
    await context.clock.sleep(reauthorizeEveryMs, signal)
    if (signal.aborted) return
    const caller = await authenticate(context, request).catch(() => undefined)
    if (caller !== undefined && decideAccess(caller, access, fleetAccessRules).kind === 'deny') return
  }
}

/** The checks of `doctor` for a context. Loaded on demand, because most machines have none. */

import { connectSession } from '@cluster/fleet-api'
import type { NamedContext } from '@cluster/fleet-ops/internal/node'

export { findContext } from '@cluster/fleet-ops/internal/node'

/** Asks each member of a context separately. Returns the error for each one that does not serve the user. */
export const probeMembers = (session: NamedContext, signal: AbortSignal) =>
  Promise.all(
    session.members.map(async ({ url }) => {
      await using fleet = connectSession({ session, endpoints: [url] })
      const error = await fleet.clusterInfo(signal).then(
        () => undefined,
        (reason: unknown) => reason,
      )
      return { url, error }
    }),
  )

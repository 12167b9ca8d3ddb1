/** The user's identity, and the progress of this session's actions. */
import type { Identity } from '../actions.ts'
import type { ActionStatus } from '../activity.ts'
import { polledView, type View } from '../view.ts'

export const identityView = polledView(
  10_000,
  async ({ fleet, signal, cluster }, _query: undefined): Promise<Identity> => {
    const { name, roles, isReadOnly = false } = await fleet.whoami(signal)
    const applications = cluster.details.applications.map(({ name, groups }) => ({
      name,
      groups: groups.map((group) => group.name),
    }))
    return { name, roles, isReadOnly, applications }
  },
)

export const activityView: View<undefined, readonly ActionStatus[]> = async function* ({ clusters, activity }) {
  for await (const cluster of clusters()) yield activity.list(cluster)
}

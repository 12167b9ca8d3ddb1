/** The `engine` route, an extension of fleet's API: which machine leads, or which key keeps all from leading. */
import { clusterVersionOf } from '../registry/cluster-version.ts'
import { pauseCauseOf } from '../registry/codec.ts'
import type { RouteHandler } from './context.ts'

export const getEngine: RouteHandler<'engine'> = async ({ readView, registry }, { signal }) => {
  const view = await readView(1, signal)
  const [version, clusterVersion] = [view.engineVersion, clusterVersionOf(view)]
  if (version <= clusterVersion) return { machineId: view.lease?.machine }
  // A lease may be left, but its holder does not lead.
  return { pause: { key: registry.engineVersionKey, version, clusterVersion, cause: pauseCauseOf(version) } }
}

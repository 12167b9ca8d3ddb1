/** What every screen shows: the cluster's name, its counts, and whether the data is live. */
import { parseFleetName } from '@cluster/unit-file/internal'
import type { Connection } from '../connection.ts'
import { computedView, type View } from '../view.ts'

export const connectionView: View<undefined, Connection> = ({ connections }) => connections()

export const navigationView = computedView(({ details, units, machines, label }, _query: undefined) => ({
  name: details.name,
  servedBy: details.servedBy && label(details.servedBy),
  version: details.version,
  applications: details.applications.length,
  units: [...units.keys()].filter((name) => parseFleetName(name)?.isTemplate !== true).length,
  machines: machines.size,
  reboots: [...machines.values()].filter(({ reboot }) => reboot !== undefined).length,
}))

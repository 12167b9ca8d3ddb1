/** The controllers with which every machine keeps the cluster's names. */
import type { ControllerFactory } from '../controller.ts'
import { createZoneWriter } from './zone-writer.ts'

/** The watch of the names, which the leader needs too, and the writer of the zone file. */
export const nameControllers: ControllerFactory = (context) => {
  const { names, zoneFile } = context
  const loops = zoneFile === undefined ? [names.run] : [names.run, createZoneWriter(context, names, zoneFile)]
  return loops.map((run) => ({ run }))
}

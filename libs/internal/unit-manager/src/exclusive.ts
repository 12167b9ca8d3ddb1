/** Decides which services count as stopped only when no process of them is left. */
import { describeUnit, readAtMostOne, readFleetSettings, type UnitOption } from '@cluster/unit-file/internal'

/** Whether a second run must never overlap the first: the service has `AtMostOne=true`, or data. */
export const isExclusiveService = (name: string, options: readonly UnitOption[]): boolean =>
  name.endsWith('.service') &&
  (readAtMostOne(name, options) !== undefined ||
    readFleetSettings(name, options).sticky ||
    describeUnit({ name, options }).data.keys.length > 0)

/** Apart from `schema.ts`, so that a caller does not bundle and build all schemas for one comparison. */
import type { UnitReport } from './schema.ts'

/**
 * Whether the agent has taken this order or a later one. The IDs of a unit's orders ascend as strings, so a caller does
 * not wait for an order that was superseded.
 */
export const hasTakenOrder = (report: UnitReport | undefined, orderId: string): boolean =>
  report?.order !== undefined && report.order >= orderId

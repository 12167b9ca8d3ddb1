/** Whether an agent has accepted a one-time start, stop or restart. Not in `schema.ts`, to keep bundles small. */
import type { AgentUnitReport } from './schema.ts'

/**
 * Whether the agent has accepted this order (a one-time start, stop or restart) or a later one. A unit's
 * order IDs ascend as strings, so a caller does not wait for an order that was superseded.
 */
export const hasAgentAcceptedOrder = (report: AgentUnitReport | undefined, orderId: string): boolean =>
  report?.order !== undefined && report.order >= orderId

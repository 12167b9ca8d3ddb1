/**
 * How often an idle watch checks that its store server is alive. The machine's heartbeat already does that three times
 * per TTL, so the probe comes slightly later. The interval is capped, because with a long TTL fleetd would miss unit
 * changes until the next heartbeat.
 */
export const watchProbeIntervalMs = (agentTtlMs: number): number => Math.round(Math.min(agentTtlMs, 5000) / 3) + 500

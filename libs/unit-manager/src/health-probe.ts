/** The port through which an agent runs the health checks of its units. */

/** One attempt of a health check. It fails if it takes longer than `timeoutMs`. */
export type HealthProbe = { readonly unit: string; readonly timeoutMs: number } & (
  | { readonly kind: 'http'; readonly address: string; readonly port: number; readonly path: string }
  | { readonly kind: 'tcp'; readonly address: string; readonly port: number }
  /** `command` is for `/bin/sh`, and runs with the unit's user and environment. */
  | { readonly kind: 'exec'; readonly command: string }
)

/**
 * Resolves to why the probe failed, in one line, or to `undefined` if it passed. A unit has one probe at a time.
 *
 * @param signal the same for all probes of one run of the unit; it fires when that run is no longer checked
 */
export type HealthProber<Kind extends HealthProbe['kind'] = HealthProbe['kind']> = (
  probe: Extract<HealthProbe, { readonly kind: Kind }>,
  signal: AbortSignal,
) => Promise<string | undefined>

/** `FlannelConfig` with all defaults. */
import { findSourceNetworkProblem, flannelDefaults } from '@cluster/subnet/internal'
import { FlannelError } from './errors.ts'
import type { FlannelConfig } from './options.ts'

export type ResolvedFlannelConfig = Required<FlannelConfig>

const defaults: ResolvedFlannelConfig = {
  ...flannelDefaults,
  lookIntervalMs: 10_000,
  onLeaseTaken: 'stop',
  externalDeadlineMs: 60_000,
  acquireDeadlineMs: 120_000,
  checkSources: true,
  allowFrom: [],
}

/** Validates the options and fills in their defaults. @throws FlannelError `flannel/bad-option` */
export function resolveFlannelConfig(config: FlannelConfig = {}): ResolvedFlannelConfig {
  const settings = { ...defaults, ...config }
  const margin = settings.renewMarginMinutes
  const [min, max] = [1, 24 * 60 - 1]
  if (!(margin >= min && margin <= max)) {
    throw new FlannelError('flannel/bad-option', `a renew margin of ${margin} minutes is out of range`, {
      hint: `choose ${min} to ${max} minutes`,
    })
  }
  const problem = findSourceNetworkProblem(settings.allowFrom)
  if (problem !== undefined) throw new FlannelError('flannel/bad-option', `allowFrom: ${problem}`)
  return settings
}

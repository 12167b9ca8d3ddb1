/** Waits for the two prerequisites of a start: the network configuration and the external interface. */

import { jitteredBackoffMs } from '@cluster/prelude'
import { type NetworkConfig, parseIp4, parseNetworkConfig } from '@cluster/subnet'
import { FlannelError } from './errors.ts'
import type { ExternalInterface } from './external.ts'
import type { OverlayDeps } from './membership.ts'

/** A parsed network configuration, or the reason why it is unusable. */
export type NetworkConfigResult =
  | { readonly kind: 'config'; readonly config: NetworkConfig; readonly warnings: readonly string[] }
  | { readonly kind: 'problem'; readonly problem: string }

/** Parses the value of the `config` key. A configuration that enables IPv6 is reported as a problem. */
export function parseStoredConfig(text: string | undefined): NetworkConfigResult {
  if (text === undefined) return { kind: 'problem', problem: 'the key does not exist' }
  const parsed = parseNetworkConfig(text)
  if (!parsed.ok) return { kind: 'problem', problem: `${parsed.error.message} (${parsed.error.hint})` }
  const { config, warnings } = parsed.value
  if (!config.enableIpv4 || config.ipv6 !== undefined) {
    return { kind: 'problem', problem: 'EnableIPv6 is set, but flanneld supports only IPv4 (remove EnableIPv6)' }
  }
  return { kind: 'config', config, warnings }
}

/** Waits without a timeout for a usable configuration; `undefined` on abort. Each problem is logged once. */
export async function awaitNetworkConfig(
  context: OverlayDeps,
  signal: AbortSignal,
): Promise<NetworkConfig | undefined> {
  const { view, keyspace, events } = context
  let told: string | undefined
  while (!signal.aborted) {
    if (view.isKnown()) {
      const finding = parseStoredConfig(view.configText())
      if (finding.kind === 'config') {
        for (const warning of finding.warnings) events.configWarning(warning)
        return finding.config
      }
      if (finding.problem !== told) events.configProblem({ key: keyspace.config, problem: finding.problem })
      told = finding.problem
    }
    await view.changes.next(signal)
  }
  return undefined
}

const backoff = { initialMs: 200, maxMs: 5000 }

/**
 * Waits for the external interface, because after a boot the default route may appear later than flanneld starts.
 * @returns `undefined` on abort
 * @throws FlannelError `flannel/no-external-interface` after the deadline
 */
export async function awaitExternalInterface(
  context: OverlayDeps,
  signal: AbortSignal,
): Promise<ExternalInterface | undefined> {
  const { findExternal, settings, clock, random, events } = context
  const deadlineMs = settings.externalDeadlineMs
  const startedMs = clock.monotonicMs()
  for (let failures = 0; !signal.aborted; failures++) {
    try {
      return validateExternalInterface(await findExternal(signal))
    } catch (cause) {
      if (signal.aborted) return undefined
      const leftMs = deadlineMs - (clock.monotonicMs() - startedMs)
      if (leftMs <= 0) {
        const message = `no external interface within ${Math.round(deadlineMs / 1000)} s`
        const hint = 'set --iface, or add a default route'
        throw new FlannelError('flannel/no-external-interface', message, { cause, hint })
      }
      if (failures === 0) events.externalMissing(cause)
      await clock.sleep(Math.min(leftMs, jitteredBackoffMs(backoff, failures, random)), signal)
    }
  }
  return undefined
}

/** @throws FlannelError `flannel/no-external-interface` if an address is not valid IPv4 */
export function validateExternalInterface(external: ExternalInterface): ExternalInterface {
  for (const [name, text] of Object.entries({ interface: external.interfaceAddress, public: external.publicIp })) {
    if (parseIp4(text) !== undefined) continue
    const message = `the ${name} address ${JSON.stringify(text)} is not an IPv4 address`
    throw new FlannelError('flannel/no-external-interface', message, { hint: 'use an address such as 10.78.0.11' })
  }
  return external
}

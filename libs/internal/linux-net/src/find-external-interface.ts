/** Finds this machine's external interface, retrying until a timeout. */

import type { RouteLookup } from '@cluster/net-state'
import { chooseExternalInterface, type ExternalInterface, type InterfaceOptions } from '@cluster/net-state'
import { type Logger, silentLogger } from '@cluster/prelude'
import { LinuxNetError } from './errors.ts'
import { lookUpRoute, observeNetwork } from './observe.ts'
import type { ProgramExecOptions } from './run-program.ts'

/** The criteria for the interface, and how long to wait for it. */
export type FindInterfaceOptions = ProgramExecOptions &
  InterfaceOptions & {
    /** How long to retry, because the default route may appear late during boot. Default 0: one attempt. */
    readonly waitMs?: number
    readonly signal?: AbortSignal
    readonly log?: Logger
  }

/** The delay between two attempts. */
const pauseMs = 1000

/**
 * Finds the interface that leads to the other machines: by name, address, pattern or route to an address, or else by
 * the default route.
 * @throws LinuxNetError `linux-net/no-interface` after the timeout, with the original flannel's message
 * @see docs/rules/flannel.md §6
 */
export async function findExternalInterface(options: FindInterfaceOptions): Promise<ExternalInterface> {
  const { clock, waitMs = 0, signal, log = silentLogger, canReach = [], family = 'ipv4' } = options
  const deadlineMs = clock.monotonicMs() + waitMs

  for (let look = 1; ; look += 1) {
    signal?.throwIfAborted()
    const state = await observeNetwork(options, { ipv6: family !== 'ipv4', forwarding: false, signal })

    const ways = new Map<string, RouteLookup | undefined>()
    for (const address of canReach) ways.set(address, await lookUpRoute(options, address))
    const chosen = chooseExternalInterface(options, state, ways)
    if (chosen.ok) {
      for (const warning of chosen.value.warnings) log.warn('several interfaces match', { warning })
      return chosen.value
    }
    const { message, tries } = chosen.error
    if (look === 1) for (const text of tries) log.info('no interface by this', { reason: text })
    if (clock.monotonicMs() >= deadlineMs) {
      throw new LinuxNetError('linux-net/no-interface', [message, ...tries].join('; '), {
        hint: 'name one with --iface NAME or --iface ADDRESS; ip address shows what there is',
      })
    }
    if (look === 1) log.info('waiting for an interface', { reason: message, waitMs })
    await clock.sleep(pauseMs, signal)
  }
}

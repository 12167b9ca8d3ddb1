/** The commands' fallback when no daemon is running: they read the store and the kernel directly. */

import { flagName, type Invocation } from '@cluster/cli'
import type { ReadOverlayOptions } from '@cluster/flannel'
import { assert, type Handle, isClusterError, type Random, systemClock, systemRandom } from '@cluster/prelude'
import { parseEnvFile } from '@cluster/subnet/internal'
import * as v from 'valibot'
import { queryDaemon } from './ask-daemon.ts'
import type { FlanneldCommandContext } from './command.ts'
import { buildFlanneldConfig, type FlanneldConfig, type NetworkSubnetFile } from './config.ts'
import { FlanneldError, usageError } from './errors.ts'
import type { interfaceAndFirewallFlags } from './flag-table.ts'
import { readFlagsWithEnvironment } from './flags.ts'
import { createDiskSubnetFile } from './subnet-file.ts'

/** The options for reading one network's state from etcd and the kernel when no daemon is running. */
export type DaemonlessReadOptions = ReadOverlayOptions & { readonly random: Random }

/** A request to the control socket, and the fields that its answer must have. */
type ControlRoute = { readonly path: string; readonly shape: v.GenericSchema }

/**
 * Asks the daemon. If none is running, says so on stderr and returns the result of `read` instead.
 *
 * @throws FlanneldError; without a daemon also KvError, FlannelError and the kernel adapter's errors
 */
export async function queryDaemonOrStore<Answer>(
  context: FlanneldCommandContext,
  invocation: Invocation<typeof interfaceAndFirewallFlags>,
  { path, shape }: ControlRoute,
  read: (networks: readonly DaemonlessReadOptions[]) => Promise<Answer>,
): Promise<Answer> {
  const { io, networks, signal } = context
  try {
    const answer = await queryDaemon(networks, path, signal)
    // The response comes from our own daemon and is trusted, so a shallow schema check is enough.
    if (v.is(shape, answer)) return answer as Answer
    const hint = 'check that the daemon and this command have the same version'
    throw new FlanneldError('flanneld/bad-answer', 'flanneld gave an unexpected answer', { hint })
  } catch (error) {
    if (!isClusterError(error, 'flanneld/not-running')) throw error
    io.stderr.write(`${error.message}; read from the store and the kernel instead\n`)
  }
  const config = configFor(context, invocation)
  const open: Handle[] = []
  try {
    const kv = await context.machine.connectStore(config.store)
    open.push(kv)
    const toRead: DaemonlessReadOptions[] = []
    for (const network of networks) {
      const kernel = await context.machine.openIprouteAdapter(config)
      open.push(kernel)
      const isMasquerading = invocation.given.ipMasq ? config.isMasquerading : await hasMasqueraded(network, config)
      toRead.push({
        kv,
        kernel,
        prefix: config.store.prefix,
        name: network.name,
        subnetFile: createDiskSubnetFile(network),
        findExternal: context.machine.findExternal(config),
        storeAddresses: kv.addresses,
        config: {
          masquerade: isMasquerading,
          forward: config.isForwarding,
          allowFrom: config.allowFrom,
          checkSources: !config.trustsUdpSenders,
        },
        clock: systemClock,
        random: systemRandom,
      })
    }
    return await read(toRead)
  } finally {
    for (const one of open.reverse()) await one.close()
  }
}

/** Whether the last run masqueraded, according to its subnet file. Without that file, the configuration decides. */
async function hasMasqueraded(network: NetworkSubnetFile, { isMasquerading }: FlanneldConfig): Promise<boolean> {
  const text = await createDiskSubnetFile(network).read()
  const told = text === undefined ? undefined : parseEnvFile(text).get('FLANNEL_IPMASQ')
  return told === undefined ? isMasquerading : told === 'true'
}

/** The configuration that a daemon would have with these flags and variables. */
function configFor(
  { io, globals }: FlanneldCommandContext,
  { flags, given }: Invocation<typeof interfaceAndFirewallFlags>,
): FlanneldConfig {
  const preset = new Map(globals)
  for (const [key, value] of Object.entries(flags)) {
    if (Reflect.get(given, key)) preset.set(key, { value, source: { kind: 'flag', flag: `--${flagName(key)}` } })
  }
  const outcome = readFlagsWithEnvironment(io.env, preset)
  if ('message' in outcome) throw usageError(outcome.message, outcome.remedy)
  assert(outcome.kind === 'run', 'without arguments, only the environment is read')
  return buildFlanneldConfig(outcome.settings)
}

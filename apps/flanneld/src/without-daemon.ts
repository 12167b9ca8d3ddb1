/** What the commands read from the store and the kernel by themselves while no daemon runs. */
import type { FlagValues } from '@cluster/cli'
import type { ReadOverlayOptions } from '@cluster/flannel'
import { isClusterError, type Random } from '@cluster/prelude'
import { systemClock, systemRandom } from '@cluster/prelude/system'
import { parseVariables } from '@cluster/subnet'
import { askDaemon } from './ask-daemon.ts'
import type { Context } from './command.ts'
import { settingsOf, wrongUsage } from './command-settings.ts'
import { configOf, type FlanneldConfig, type NetworkFile } from './config.ts'
import { machineFlags, storeFlags } from './flag-table.ts'
import { fileOf } from './subnet-file.ts'

/** One network, to be read. */
export type NetworkToRead = ReadOverlayOptions & { readonly random: Random }

/**
 * The daemon's answer, or, where none runs, what `read` finds out; that is said on standard error.
 *
 * @throws FlanneldError; when the daemon is missing: KvError, FlannelError, and what the kernel port throws
 */
export async function askOrRead(
  context: Context,
  flags: FlagValues,
  path: string,
  read: (networks: readonly NetworkToRead[]) => Promise<unknown>,
): Promise<unknown> {
  const { io, networks, signal } = context
  try {
    return await askDaemon(networks, path, signal)
  } catch (error) {
    if (!isClusterError(error, 'flanneld/not-running')) throw error
    io.stderr.write(`${error.message}; read from the store and the kernel instead\n`)
  }
  const config = configFor(io.env, flags)
  const open: AsyncDisposable[] = []
  try {
    const kv = await context.machine.connectStore(config.store)
    open.push(kv)
    const toRead: NetworkToRead[] = []
    for (const network of networks) {
      const kernel = await context.machine.openKernel(config)
      open.push(kernel)
      const isMasquerading = flags.given('ip-masq') ? config.isMasquerading : await hasMasqueraded(network, config)
      toRead.push({
        kv,
        kernel,
        prefix: config.store.prefix,
        name: network.name,
        subnetFile: fileOf(network),
        findExternal: context.machine.findExternal(config),
        storeAddresses: kv.addresses,
        config: { masquerade: isMasquerading, forward: config.isForwarding },
        clock: systemClock,
        random: systemRandom,
      })
    }
    return await read(toRead)
  } finally {
    for (const one of open.reverse()) await one[Symbol.asyncDispose]()
  }
}

/** Whether the last run masqueraded, as its file tells; else what the environment says. */
async function hasMasqueraded(network: NetworkFile, { isMasquerading }: FlanneldConfig): Promise<boolean> {
  const text = await fileOf(network).read()
  const told = text === undefined ? undefined : parseVariables(text).get('FLANNEL_IPMASQ')
  return told === undefined ? isMasquerading : told === 'true'
}

/** The configuration that a daemon would have with these flags and variables. */
function configFor(environment: Context['io']['env'], flags: FlagValues): FlanneldConfig {
  const config = configOf(settingsOf(flags, [...Object.keys(storeFlags), ...machineFlags], environment))
  if (config.ok) return config.value
  throw wrongUsage(config.error)
}

/** `flanneld cleanup`: removes everything that flanneld created on this machine. */

import { rm } from 'node:fs/promises'
import { booleanFlag, type Command, defineCommand, outputFlag, printJson, stringFlag } from '@cluster/cli'
import { removeOverlay as cleanUp } from '@cluster/flannel'
import { silentLogger } from '@cluster/prelude'
import { isDaemonRunning } from '../ask-daemon.ts'
import type { FlanneldCommandContext } from '../command.ts'
import { connectStore } from '../connect-store.ts'
import { FlanneldError } from '../errors.ts'
import { openHostKernelAdapter } from '../machine-kernel.ts'
import { createDiskSubnetFile, createEtcdApiVersionFile } from '../subnet-file.ts'

export const cleanupCommand: Command<FlanneldCommandContext> = defineCommand({
  usage: '[--release-lease --public-ip IP]',
  description:
    'Use this when a machine leaves the network. Stop flanneld first: it leaves everything in place when it stops,\n' +
    'so that a restart loses no packet.',
  examples: [
    { line: 'flanneld cleanup', about: 'The machine gets the same subnet when it returns' },
    { line: 'flanneld cleanup --release-lease --public-ip 10.0.0.11', about: 'Other machines can get the subnet' },
  ],
  flags: {
    releaseLease: booleanFlag({ help: 'Also give the subnet back' }),
    publicIp: stringFlag({ help: 'Public address of the lease' }),
    output: outputFlag,
  },
  argsMax: 0,
  run: async ({ io, networks, store, signal }, { flags }) => {
    const { releaseLease, publicIp } = flags
    if (releaseLease && publicIp === '') {
      io.stderr.write('--release-lease needs --public-ip, the address to which the lease belongs\n')
      return 2
    }
    if (await isDaemonRunning(networks, signal)) {
      throw new FlanneldError('flanneld/usage', 'flanneld is running and would make everything again', {
        hint: 'stop it first: systemctl stop flanneld',
      })
    }
    const memory = createEtcdApiVersionFile(networks)
    await using kv = await connectStore(store, silentLogger, memory)
    const reports = []
    for (const network of networks) {
      await using kernel = await openHostKernelAdapter({ filter: 'auto' })
      const options = { ...network, kv, kernel, prefix: store.prefix, releaseLease, publicIp }
      reports.push(await cleanUp({ ...options, subnetFile: createDiskSubnetFile(network) }, signal))
    }
    const [removed, failures] = [reports.flatMap((one) => one.removed), reports.flatMap((one) => one.failures)]
    if (memory !== undefined && failures.length === 0) await rm(memory.path, { force: true })
    if (flags.output === 'json') printJson(io, { removed, failures })
    else for (const line of removed) io.stdout.write(`${line}\n`)
    for (const failure of failures) io.stderr.write(`not removed: ${failure}\n`)
    if (removed.length === 0 && failures.length === 0) io.stderr.write('nothing to remove\n')
    return failures.length === 0 ? 0 : 1
  },
})

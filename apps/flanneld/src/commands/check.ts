/** `flanneld check PEER`: finds the first broken hop on the path to a peer. */
import { type Command, defineCommand, outputFlag, printTable } from '@cluster/cli'
import type { CheckReport, Hop } from '@cluster/flannel'
import { isClusterError } from '@cluster/prelude'
import type { Context } from '../command.ts'
import { FlanneldError } from '../errors.ts'
import { machineFlags } from '../flag-table.ts'
import { askOrRead, type NetworkToRead } from '../without-daemon.ts'

export const check: Command<Context> = defineCommand({
  usage: '[--output FORM] PEER',
  description:
    'PEER is the subnet of a machine, an address in it, or its public address.\n' +
    'Checks lease, link, route, neighbour, forwarding entry, firewall and MTU, in the order in which a packet needs\n' +
    'them. Then checks for a second whether arriving packets are dropped. Exits with 1 if a hop is broken.',
  examples: [{ line: 'flanneld check 10.5.34.2', about: 'Why can a container not be reached?' }],
  flags: { output: outputFlag, ...machineFlags },
  argsMax: 1,
  run: async (context, invocation) => {
    const { flags, args } = invocation
    const { io, signal } = context
    const [peer, ...more] = args
    if (peer === undefined || more.length > 0) {
      io.stderr.write('flanneld check needs one peer\nname it by its subnet, an address in it, or its public address\n')
      return 2
    }
    const answer = await askOrRead(context, invocation, `/v1/check?peer=${encodeURIComponent(peer)}`, (networks) =>
      checkDirectly(networks, peer, signal),
    )
    if (!isCheckReport(answer)) {
      throw new FlanneldError('flanneld/bad-answer', 'flanneld gave an unexpected answer', {
        hint: 'check that the daemon and this command have the same version',
      })
    }
    printTable(io, flags.output, {
      heading: ['HOP', 'STATE', 'FOUND'],
      rows: answer.hops.map(({ name, state, found }) => [name, state, found]),
      json: answer,
    })
    if (answer.broken === undefined) return 0
    for (const complaint of describeBrokenHop(answer)) io.stderr.write(`${complaint}\n`)
    return 1
  },
})

/** Runs the check in the first network that knows the peer. If none does, throws the last network's error. */
async function checkDirectly(
  [network, ...others]: readonly NetworkToRead[],
  peer: string,
  signal: AbortSignal,
): Promise<unknown> {
  if (network === undefined) return undefined
  const { checkPackets, readOverlay } = await import('@cluster/flannel')
  try {
    return await checkPackets(await readOverlay(network, signal), peer, network.kernel, signal)
  } catch (error) {
    if (others.length === 0 || !isClusterError(error, 'flannel/unknown-peer')) throw error
    return checkDirectly(others, peer, signal)
  }
}

/** The lines for stderr: the broken hop, and its remedy. */
export function describeBrokenHop({ subnet, publicIp, hops, broken }: CheckReport): readonly string[] {
  const hop = hops.find(({ name }) => name === broken)
  if (hop === undefined) return []
  return [`packets to ${subnet} (${publicIp}) stop at ${hop.name}: ${hop.found}`, ...remedy(hop)]
}

const remedy = (hop: Hop): readonly string[] => (hop.remedy === undefined ? [] : [hop.remedy])

const isCheckReport = (value: unknown): value is CheckReport =>
  typeof value === 'object' && value !== null && 'subnet' in value && 'hops' in value && Array.isArray(value.hops)

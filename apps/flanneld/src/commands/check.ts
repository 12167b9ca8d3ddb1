/** `flanneld check PEER`: finds the first broken hop on the path to a peer. */

import { type Command, defineCommand, outputFlag, printTable } from '@cluster/cli'
import * as v from 'valibot'
import { checkPeerInAnyNetwork } from '../check-in-networks.ts'
import type { FlanneldCommandContext } from '../command.ts'
import { interfaceAndFirewallFlags } from '../flag-table.ts'
import { queryDaemonOrStore } from '../without-daemon.ts'

const shape = v.object({ subnet: v.string(), hops: v.array(v.unknown()) })

export const checkCommand: Command<FlanneldCommandContext> = defineCommand({
  usage: '[--output FORM] PEER',
  description:
    'PEER is the subnet of a machine, an address in it, or its public address.\n' +
    'Checks lease, bridge of docker or podman, link, route, neighbour, forwarding entry, firewall and MTU, in this\n' +
    'order. Then sends packets to the machine and to the address, and looks for dropped ones.\n' +
    'Exits with 1 if a hop is broken.',
  examples: [{ line: 'flanneld check 10.5.34.2', about: 'Why can a container not be reached?' }],
  flags: { output: outputFlag, ...interfaceAndFirewallFlags },
  argsMax: 1,
  run: async (context, invocation) => {
    const { flags, args } = invocation
    const { io, signal } = context
    const [peer, ...more] = args
    if (peer === undefined || more.length > 0) {
      io.stderr.write('flanneld check needs one peer\nname it by its subnet, an address in it, or its public address\n')
      return 2
    }
    const route = { path: `/v1/check?peer=${encodeURIComponent(peer)}`, shape }
    const answer = await queryDaemonOrStore(context, invocation, route, async (networks) => {
      const { checkPeerAndPacketDrops, readOverlay } = await import('@cluster/flannel')
      return checkPeerInAnyNetwork(networks, async (one) =>
        checkPeerAndPacketDrops(await readOverlay(one, signal), peer, one.kernel, signal),
      )
    })
    printTable(io, flags.output, {
      heading: ['HOP', 'STATE', 'FOUND'],
      rows: answer.hops.map(({ name, state, found }) => [name, state, found]),
      json: answer,
    })
    const hop = answer.hops.find(({ name }) => name === answer.broken)
    if (hop === undefined) return 0
    io.stderr.write(`packets to ${answer.subnet} (${answer.publicIp}) stop at ${hop.name}: ${hop.found}\n`)
    if (hop.remedy !== undefined) io.stderr.write(`${hop.remedy}\n`)
    return 1
  },
})

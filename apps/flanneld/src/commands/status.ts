/** `flanneld status`: shows this machine's lease, its peers and their state. */

import { type Command, defineCommand, outputFlag, printJson, printTable } from '@cluster/cli'
import type { FlannelStatus, PeerStatus } from '@cluster/flannel'
import * as v from 'valibot'
import type { FlanneldCommandContext } from '../command.ts'
import { interfaceAndFirewallFlags } from '../flag-table.ts'
import { formatSecondsAsGoDuration } from '../flannel-messages.ts'
import { version } from '../version.ts'
import { queryDaemonOrStore } from '../without-daemon.ts'

const shape = v.object({ networks: v.array(v.object({ phase: v.string(), peers: v.array(v.unknown()) })) })

export const statusCommand: Command<FlanneldCommandContext> = defineCommand({
  usage: '[--output FORM]',
  description:
    'Asks the flanneld on this machine. If none runs, reads the store and the kernel.\n' +
    'Exits with 0 if the overlay is ready, otherwise with 1.',
  examples: [
    { line: 'flanneld status', about: 'For a person' },
    { line: 'flanneld status --output json', about: 'For a script' },
  ],
  flags: { output: outputFlag, ...interfaceAndFirewallFlags },
  argsMax: 0,
  run: async (context, invocation) => {
    const { io, signal } = context
    const answer = await queryDaemonOrStore(context, invocation, { path: '/v1/status', shape }, async (networks) => {
      const { readStatus } = await import('@cluster/flannel')
      return { version, networks: await Promise.all(networks.map((network) => readStatus(network, signal))) }
    })

    const form = invocation.flags.output
    if (form === 'json') printJson(io, answer)
    else {
      for (const network of answer.networks) {
        if (form === 'table') io.stdout.write(`${renderStatusSummary(network).join('\n')}\n\n`)
        printTable(io, form, { heading: peerHeading, rows: network.peers.map(peerRow), json: network.peers })
      }
    }
    return answer.networks.every(({ ready }) => ready) ? 0 : 1
  },
})

/** The summary above the table of peers, one fact per line. */
export function renderStatusSummary(status: FlannelStatus): readonly string[] {
  const { name, network, backend, lease, external, publicIp, device, mtu, store, kernel, drops, problems } = status
  const overlay = [name && `${name}:`, network ?? 'no configuration yet', backend !== undefined && `by ${backend}`]
  const link = external && `${external.device} (${external.interfaceAddress}, MTU ${external.mtu})`
  const through = device === undefined ? '' : `, through ${device}`
  return [
    line('overlay', `${overlay.filter(Boolean).join(' ')}, ${status.ready ? 'ready' : 'not ready'} (${status.phase})`),
    line('subnet', lease === undefined ? 'none yet' : `${lease.subnet}${leaseEnd(lease)}`),
    line('link', link === undefined ? 'none' : `${link}, known as ${publicIp ?? 'nobody'}`),
    ...(mtu === undefined ? [] : [line('containers', `MTU ${mtu}${through}`)]),
    line('store', store.reachable ? 'answers' : `away for ${formatSecondsAsGoDuration(store.unreachableSeconds ?? 0)}`),
    line('kernel', kernelText(kernel)),
    ...kernel.failures.map((failure) => line('refused', failure)),
    ...Object.entries(drops ?? {}).flatMap(([reason, count]) =>
      count === 0 ? [] : [line('dropped', `${count} packets: ${reason}`)],
    ),
    ...problems.map((problem) => line('problem', problem)),
  ]
}

const line = (what: string, text: string): string => `${what.padEnd(12)}${text}`

function leaseEnd({ expiresInSeconds, renewsInSeconds }: NonNullable<FlannelStatus['lease']>): string {
  if (expiresInSeconds === undefined) return ', reserved'
  if (expiresInSeconds < 0) return `, ended ${formatSecondsAsGoDuration(-expiresInSeconds)} ago`
  const renewal = renewsInSeconds === undefined ? '' : `, renewed in ${formatSecondsAsGoDuration(renewsInSeconds)}`
  return `, ends in ${formatSecondsAsGoDuration(expiresInSeconds)}${renewal}`
}

function kernelText({ lastLookSeconds, repairs }: FlannelStatus['kernel']): string {
  const look =
    lastLookSeconds === undefined ? 'not looked at yet' : `looked at ${formatSecondsAsGoDuration(lastLookSeconds)} ago`
  return `${look}, ${repairs} repairs`
}

const peerHeading = ['SUBNET', 'PUBLIC IP', 'BACKEND', 'PATH', 'LAST SEEN', 'ENDS IN']

const peerRow = (peer: PeerStatus): readonly string[] => [
  peer.subnet,
  peer.publicIp,
  peer.backendType === '' ? '-' : peer.backendType,
  peer.reason === undefined ? peer.path : `${peer.path}: ${peer.reason}`,
  `${formatSecondsAsGoDuration(peer.lastSeenSeconds)} ago`,
  peer.expiresInSeconds === undefined ? 'never' : formatSecondsAsGoDuration(peer.expiresInSeconds),
]

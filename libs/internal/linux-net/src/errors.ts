/** The errors of this library, and the mapping from the messages of `ip` and `bridge` to failure reasons. */

import type { CommandFailure, CommandFailureReason, NetworkCommand } from '@cluster/net-state'
import { ClusterError, isClusterError } from '@cluster/prelude'

/** Codes of {@link LinuxNetError}. */
export type LinuxNetErrorCode =
  /** `ip`, `bridge`, or both of `nft` and `iptables` are not installed. */
  | 'linux-net/program-missing'
  /** The process lacks permission to read or change the network. */
  | 'linux-net/no-permission'
  /** A program failed or its output could not be parsed, so the network state is unknown. */
  | 'linux-net/observation'
  /** The packet filter rejected the rules. */
  | 'linux-net/filter'
  /** A program did not answer in time. */
  | 'linux-net/timeout'
  /** No link matches the interface options, or there is no default route. */
  | 'linux-net/no-interface'
  /** This host cannot call into the C library: only the udp tunnel needs that. */
  | 'linux-net/ffi-unavailable'
  /** The TUN device cannot be created: a capability or the kernel module is missing. */
  | 'linux-net/tun-unavailable'
  /** The UDP socket cannot be opened or bound. */
  | 'linux-net/udp-socket'
  /** A subnet or address of a tunnel peer is invalid. */
  | 'linux-net/bad-tunnel-peer'
  /** The tunnel stopped unexpectedly, for example because its device was removed. */
  | 'linux-net/tunnel-ended'

/** An error of the kernel or of a program that configures it. Recognise it by its code. */
export class LinuxNetError extends ClusterError<LinuxNetErrorCode> {
  override readonly name = 'LinuxNetError'
}

/** Awaits an operation and returns its result, or `undefined` if it fails with one of these error codes. */
export const ignoreErrorCodes = <Value>(codes: readonly LinuxNetErrorCode[], answer: Promise<Value>) =>
  answer.catch((error: unknown) => {
    if (codes.some((code) => isClusterError(error, code))) return undefined
    throw error
  })

/** The error for output of `ip`, `bridge` or `nstat` from which the network state cannot be read. */
export const networkReadError = (message: string, cause?: unknown): LinuxNetError =>
  new LinuxNetError('linux-net/observation', message, { hint: 'iproute2 4.20 or later is needed', cause })

const packages: Readonly<Record<string, string>> = { ip: 'iproute2', bridge: 'iproute2', nft: 'nftables' }

/** The error for a program that is not installed. */
export function programMissingError(program: string, cause?: unknown): LinuxNetError {
  return new LinuxNetError('linux-net/program-missing', `the program ${program} is not there`, {
    hint: `install the package ${packages[program] ?? program}`,
    cause,
  })
}

/** The hint for a permission error. */
export const permissionHint = 'run it as root, or with the capability CAP_NET_ADMIN'

/** Maps error messages to reasons; the first match wins. */
const wordings: readonly (readonly [RegExp, CommandFailureReason])[] = [
  [/operation not permitted|permission denied/i, 'no-permission'],
  [/cannot find device|no such device|device not found|does not exist/i, 'no-device'],
  [/unknown device type|operation not supported|protocol not supported/i, 'unsupported'],
  [/unreachable|no route to host|invalid gateway|network is down/i, 'unreachable'],
  [/file exists|already exists|address already in use/i, 'exists'],
]

/** The messages for deleting an object that does not exist. */
const absent =
  /no such process|no such file or directory|cannot assign requested address|address not found|device not found|no such device|cannot find device/i

/** Converts a program's error message to a `CommandFailure`; `undefined` for a delete whose object is already gone. */
export function parseCommandFailure(command: NetworkCommand, errorText: string): CommandFailure | undefined {
  if (command.kind.startsWith('delete-') && absent.test(errorText)) return undefined
  const text = errorText.trim()
  const reason = wordings.find(([words]) => words.test(text))?.[1] ?? 'other'
  const hint = hintOf(command, reason)
  return { command, reason, text: text === '' ? 'no reason given' : text, ...(hint === undefined ? {} : { hint }) }
}

function hintOf(command: NetworkCommand, reason: CommandFailureReason): string | undefined {
  if (reason === 'no-permission') return permissionHint
  if (reason === 'unreachable' && command.kind === 'replace-route') {
    return `${command.route.gateway ?? 'the gateway'} must be on a link of this machine: host-gw and DirectRouting need machines on one link`
  }
  if (command.kind !== 'add-link') return undefined
  if (reason === 'unsupported') {
    return `the kernel has no devices of kind ${command.link.kind}: modprobe ${command.link.kind}`
  }
  return reason === 'exists'
    ? `another device has the same name, VNI or port: ip -d link show type ${command.link.kind}`
    : undefined
}

/**
 * Sends packets through a tunnel, and waits for an answer. A datagram to a closed port makes the peer's kernel answer, as
 * in traceroute, so the peer needs no program of ours.
 */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { probePort, type TunnelProbe } from '@cluster/net-state'
import { errnoOf } from '@cluster/prelude'
import { type ProgramExecOptions, runProgram } from './run-program.ts'

/** The headers of IPv4, and of UDP or ICMP. */
const headerBytes = 28
/** Linux sends one "port unreachable" per second to each address, after a burst. */
const attempts = { count: 3, waitMs: 1000 }

/** @param mtu the size of the large packet in bytes, with its headers */
export async function probeTunnel(
  address: string,
  mtu: number,
  host: ProgramExecOptions,
  signal?: AbortSignal,
): Promise<TunnelProbe> {
  // A firewall that drops all input but ping would hide a tunnel that carries the traffic of containers.
  const isAnswered = async (payloadBytes: number): Promise<boolean> =>
    (await isRefused(address, payloadBytes, host, signal)) || (await answersPing(address, payloadBytes, host, signal))
  if (await isAnswered(mtu - headerBytes)) return 'answered'
  return (await isAnswered(1)) ? 'only-small' : 'silent'
}

async function isRefused(address: string, payloadBytes: number, { clock }: ProgramExecOptions, signal?: AbortSignal) {
  const [socket, refusal] = [createSocket('udp4'), new AbortController()]
  const note = (error: unknown): void => void (errnoOf(error) === 'ECONNREFUSED' && refusal.abort())
  const ended = signal === undefined ? refusal.signal : AbortSignal.any([signal, refusal.signal])
  try {
    socket.on('error', note).connect(probePort, address)
    await once(socket, 'connect')
    for (let left = attempts.count; left > 0 && !ended.aborted; left--) {
      socket.send(Buffer.alloc(payloadBytes), note)
      await clock.sleep(attempts.waitMs, ended)
    }
  } catch {
    // There is no route.
  } finally {
    socket.close()
  }
  return refusal.signal.aborted
}

const answersPing = (address: string, payloadBytes: number, host: ProgramExecOptions, signal?: AbortSignal) =>
  runProgram(['ping', '-c', '1', '-W', '1', '-s', String(payloadBytes), address], host, { signal }).then(
    ({ status }) => status === 0,
    () => false,
  )

/** Reads the kernel's counters of silently dropped incoming packets. */
import { isClusterError } from '@cluster/prelude'
import { LinuxNetError } from './errors.ts'
import { type ProgramExecOptions, runProgram } from './run-program.ts'
import type { PacketDrops } from './state/kernel.ts'

/** How long packets are watched, in milliseconds. */
const watchMs = 1000

/**
 * Counts the packets dropped during one second. Returns `undefined` without nstat, which some distributions leave out
 * of iproute2.
 *
 * @throws LinuxNetError `linux-net/observation`, `linux-net/timeout`
 */
export async function samplePacketDrops(
  host: ProgramExecOptions,
  signal?: AbortSignal,
): Promise<PacketDrops | undefined> {
  try {
    const before = await countDrops(host, signal)
    await host.clock.sleep(watchMs, signal)
    const after = await countDrops(host, signal)
    return {
      wrongChecksum: after.wrongChecksum - before.wrongChecksum,
      reversePath: after.reversePath - before.reversePath,
    }
  } catch (error) {
    if (isClusterError(error, 'linux-net/program-missing')) return undefined
    throw error
  }
}

/** Reads the kernel's counts of dropped incoming packets since boot. */
async function countDrops(host: ProgramExecOptions, signal: AbortSignal | undefined): Promise<PacketDrops> {
  const names = ['UdpInCsumErrors', 'TcpInCsumErrors', 'TcpExtIPReversePathFilter']
  const { stdout, stderr } = await runProgram(['nstat', '-asz', ...names], host, { signal })
  const [udp, tcp, reversePath] = names.map((name) => new RegExp(`^${name}\\s+(\\d+)`, 'm').exec(stdout)?.[1])
  if (udp === undefined || tcp === undefined || reversePath === undefined) {
    throw new LinuxNetError('linux-net/observation', `nstat does not tell ${names.join(', ')}: ${stderr.trim()}`, {
      hint: 'iproute2 4.20 or later is needed',
    })
  }
  return { wrongChecksum: Number(udp) + Number(tcp), reversePath: Number(reversePath) }
}

import type { PacketDrops } from '@cluster/net-state'
import { ignoreErrorCodes, networkReadError } from './errors.ts'
import { type ProgramExecOptions, runProgram } from './run-program.ts'

/** The interval between the two readings of the kernel's drop counters. */
const watchMs = 1000

/**
 * Counts the packets dropped during one second. Returns `undefined` without nstat, which some distributions leave out
 * of iproute2.
 *
 * @throws LinuxNetError `linux-net/observation`, `linux-net/timeout`
 */
export const samplePacketDrops = (host: ProgramExecOptions, signal?: AbortSignal): Promise<PacketDrops | undefined> =>
  ignoreErrorCodes(['linux-net/program-missing'], sample(host, signal))

async function sample(host: ProgramExecOptions, signal: AbortSignal | undefined): Promise<PacketDrops> {
  const before = await countDrops(host, signal)
  await host.clock.sleep(watchMs, signal)
  const { wrongChecksum, reversePath } = await countDrops(host, signal)
  return { wrongChecksum: wrongChecksum - before.wrongChecksum, reversePath: reversePath - before.reversePath }
}

/** Reads the kernel's counts of dropped incoming packets since boot. */
async function countDrops(host: ProgramExecOptions, signal: AbortSignal | undefined): Promise<PacketDrops> {
  const names = ['UdpInCsumErrors', 'TcpInCsumErrors', 'TcpExtIPReversePathFilter']
  const { stdout, stderr } = await runProgram(['nstat', '-asz', ...names], host, { signal })
  const [udp, tcp, reversePath] = names.map((name) => new RegExp(`^${name}\\s+(\\d+)`, 'm').exec(stdout)?.[1])
  if (udp === undefined || tcp === undefined || reversePath === undefined) {
    throw networkReadError(`nstat does not tell ${names.join(', ')}: ${stderr.trim()}`)
  }
  return { wrongChecksum: Number(udp) + Number(tcp), reversePath: Number(reversePath) }
}

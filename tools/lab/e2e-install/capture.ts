/** A packet capture on the public side of a lab's machines. */
import { readFileSync } from 'node:fs'
import { hostCgroups } from '../src/cgroups.ts'
import { startHostProgram } from '../src/host-program.ts'
import { bridgeName } from '../src/names.ts'
import { until } from '../src/until.ts'
import type { GuideLab } from './guide.ts'

/**
 * What the kernels send by themselves, and the requests of the internet to the proxy. An ICMP error only answers a
 * packet that is captured too. The lab's own addresses end with 1.
 */
const unrelated = [
  'arp',
  'ip6 and (src net fe80::/10 or src host ::)',
  'igmp',
  'icmp[icmptype] = icmp-unreach',
  '(tcp dst port 80 and ip[15] = 1) or (tcp src port 80 and ip[19] = 1)',
]

/** Reads the connections and datagrams seen so far, each once, as `FROM > TO.PORT`. It leaves out DNS queries for other names than the cluster's. */
export type Capture = () => Promise<readonly string[]>

/**
 * Captures on the bridge that has every machine's `host0`, until the lab is taken down.
 *
 * @param allowed pcap filters for more packets to leave out
 */
export async function capturePublicTraffic(cluster: GuideLab, allowed: readonly string[] = []): Promise<Capture> {
  const { names, machines } = cluster.lab
  // The root file system has the resolv.conf of the host, whose search domains would change what is asked.
  await Promise.all(machines.map(({ name }) => cluster.sh(name, 'echo nameserver 192.0.2.53 > /etc/resolv.conf')))
  const logFile = `${names.runtimeFolder}/capture.log`
  const filter = [...unrelated, ...allowed].map((one) => `not (${one})`).join(' and ')
  const command = ['tcpdump', '-lnt', '--immediate-mode', '-s', '512', '-i', bridgeName, filter]
  startHostProgram(hostCgroups(), names, { part: 'capture', command, folder: names.runtimeFolder, logFile })
  const untilLogged = (text: string): Promise<string> =>
    until(() => readFileSync(logFile, 'utf8'), {
      what: `"${text}" in the capture`,
      timeoutMs: 30_000,
      is: (log) => log.includes(text),
    })
  const heading = await untilLogged('bytes\n')
  const target = cluster.network.machines[0]?.publicAddress
  return async () => {
    // The control: a datagram between two machines' public addresses shows that the capture sees such traffic.
    await cluster.sh('m2', `echo in clear > /dev/udp/${target}/9`)
    const lines = (await untilLogged(`> ${target}.9:`)).slice(heading.length).trim().split('\n')
    const related = lines.filter((line) => !line.includes(' > 192.0.2.53.53: ') || line.includes('cluster.internal'))
    return [...new Set(related.map((line) => line.replace(/^IP ([\d.]+)\.\d+ > ([\d.]+):.*/, '$1 > $2')))]
  }
}

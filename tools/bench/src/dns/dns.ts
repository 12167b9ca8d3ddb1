/**
 * Claim: the name server answers at least 10,000 queries a second on one core. It takes turns with dnsmasq, which has the
 * same names. Both are pinned to the first core; the client is this process.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import dnsPacket from 'dns-packet'
import type { BenchContext } from '../bench.ts'
import { BenchError } from '../errors.ts'
import { readProcessUsage } from '../process-usage.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'

const groups = Array.from({ length: 1000 }, (_, index) => `web${index}`)
const instances = [1, 2, 3].map((number) => ({
  label: `${number}`,
  addresses: [`10.0.0.${number}`],
  ports: [{ name: 'http', protocol: 'tcp', port: 8080 }],
  isReady: true,
}))

const queries = {
  A: groups.map((group) => dnsPacket.encode({ questions: [{ type: 'A', name: `${group}.cluster.internal` }] })),
  SRV: groups.map((group) =>
    dnsPacket.encode({ questions: [{ type: 'SRV', name: `_http._tcp.${group}.cluster.internal` }] }),
  ),
}

const dnsmasqRecords = groups.flatMap((group) =>
  instances.flatMap(({ label, addresses }) => [
    `host-record=${group}.cluster.internal,${label}.${group}.cluster.internal,${addresses}`,
    `srv-host=_http._tcp.${group}.cluster.internal,${label}.${group}.cluster.internal,8080`,
  ]),
)

/** Queries that the client has sent and that are not answered yet. */
const window = 64

/** Measures both servers in interleaved rounds; returns the report as Markdown. */
export async function benchDns(
  { rounds, seconds }: { readonly rounds: number; readonly seconds: number },
  { root, folder, say }: BenchContext,
): Promise<string> {
  const place = mkdtempSync(join(folder, 'bench-dns-'))
  const [zoneFile, dnsmasqFile] = [join(place, 'names.json'), join(place, 'dnsmasq.conf')]
  writeFileSync(zoneFile, JSON.stringify({ names: Object.fromEntries(groups.map((group) => [group, instances])) }))
  const settings = ['no-resolv', 'no-hosts', 'bind-interfaces', 'listen-address=127.0.0.1', 'pid-file=']
  writeFileSync(dnsmasqFile, `${[...settings, ...dnsmasqRecords].join('\n')}\n`)
  const commands = {
    'fleet-dns': [process.execPath, join(root, 'apps/fleetd/dist/fleet-dns.cjs'), '--zone', zoneFile],
    dnsmasq: ['dnsmasq', '--keep-in-foreground', `--conf-file=${dnsmasqFile}`],
  }
  const env = { PATH: `${process.env['PATH']}:/usr/sbin` }
  const children: ChildProcess[] = []
  try {
    const cases = []
    for (const [name, command] of Object.entries(commands)) {
      const port = await findFreePort()
      const child = spawn('taskset', ['--cpu-list', '0', ...command, `--port=${port}`], { stdio: 'ignore', env })
      children.push(child)
      // Waits for the server, and warms it up.
      for (let tries = 0; (await load(port, queries.A, 1)) === 0; tries++) {
        if (tries === 20) throw new BenchError('bench/program-failed', `${name} does not answer`)
      }
      for (const [type, packets] of Object.entries(queries))
        cases.push({ name, type, packets, port, pid: child.pid ?? 0, rates: [] as number[], cpuRates: [] as number[] })
    }
    for (let round = 1; round <= rounds; round++) {
      for (const { packets, port, pid, rates, cpuRates } of cases) {
        const [startMs, { cpuSeconds }] = [performance.now(), readProcessUsage(pid)]
        const answered = await load(port, packets, seconds)
        rates.push((answered * 1000) / (performance.now() - startMs))
        cpuRates.push(answered / (readProcessUsage(pid).cpuSeconds - cpuSeconds))
      }
      say(`round ${round} of ${rounds}`)
    }
    const rows = cases.map(({ name, type, pid, rates, cpuRates }) => [
      name,
      type,
      ...[rates, cpuRates].map((values) => Math.round(median(values)).toLocaleString('en')),
      `${Math.round(readProcessUsage(pid).rssBytes / 1e6)} MB`,
    ])
    return table(['server', 'type', 'queries a second', 'per second of its CPU time', 'memory'], rows)
  } finally {
    for (const child of children) child.kill()
    rmSync(place, { recursive: true, force: true })
  }
}

async function findFreePort(): Promise<number> {
  const socket = createSocket('udp4')
  await once(socket.bind(0, '127.0.0.1'), 'listening')
  const { port } = socket.address()
  await once(socket.close(), 'close')
  return port
}

/** Sends the next query for each response. Counts the responses that have all instances. */
async function load(port: number, packets: readonly Buffer[], seconds: number): Promise<number> {
  const socket = createSocket('udp4').on('error', () => undefined)
  socket.connect(port, '127.0.0.1')
  await once(socket, 'connect')
  let [sent, answered] = [0, 0]
  const sendNext = (): void => socket.send(packets[sent++ % packets.length] ?? '')
  socket.on('message', (response) => {
    if (response.readUInt16BE(6) === instances.length) answered += 1
    sendNext()
  })
  for (let count = 0; count < window; count++) sendNext()
  await setTimeout(seconds * 1000)
  socket.close()
  return answered
}

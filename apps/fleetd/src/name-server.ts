/** The entry point of fleet-dns, the name server of a machine. It needs no rights, and runs whether fleetd does or not. */
import { parseArgs } from 'node:util'
import { createLogger, runDaemon } from '@cluster/daemon'
import { followLocalClients, followUpstreams, followZoneFile, openNameServer, zoneFilePath } from '@cluster/dns'
import { ClusterError, systemClock as clock } from '@cluster/prelude'

function readArguments() {
  const options = { port: { type: 'string' }, zone: { type: 'string', default: zoneFilePath } } as const
  const { port, zone } = parseArgs({ options }).values
  if (port !== undefined) return { zone, listen: { address: '127.0.0.1', port: Number(port) } }
  // In the order of fleet-dns.socket.
  if (process.env['LISTEN_FDS'] === '2') return { zone, listen: { udpFd: 3, tcpFd: 4 } }
  throw new ClusterError('daemon/usage', 'no sockets from systemd', {
    hint: 'run "fleetctl names setup"; or, to try it on 127.0.0.1: --port PORT [--zone FILE]',
  })
}

void createLogger({ name: 'fleet-dns', level: 'info', format: 'journal' }).then((log) =>
  runDaemon({
    name: 'fleet-dns',
    log,
    async main({ signal, onClose }) {
      const { listen, zone: path } = readArguments()
      const zone = followZoneFile(path, { clock, log })
      zone()
      const machine = { upstreams: followUpstreams(clock), mayAsk: followLocalClients(clock) }
      const metricsAddress = process.env['FLEET_DNS_METRICS_LISTEN']
      const metrics = metricsAddress
        ? await (await import('./name-server-metrics.ts')).serveNameServerMetrics(metricsAddress, zone, log)
        : undefined
      if (metrics !== undefined) onClose('metrics listener', metrics.close)
      const { address, port, close } = await openNameServer({ listen, zone, ...machine, log, meter: metrics?.meter })
      onClose('name server', close)
      log.info('listening', { address, port })
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
    },
  }),
)

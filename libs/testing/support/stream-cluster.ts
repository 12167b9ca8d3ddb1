/** A test cluster whose machines have stream connections to the first one, and journals in memory. */
import type { FleetOptions } from '@cluster/fleet'
import { createMessageSocketPair, type HttpRequest } from '@cluster/http/internal/portable'
import { createChannel } from '@cluster/prelude/internal'
import type { JournalEntry } from '@cluster/unit-manager'
import { createTestCluster } from '../src/cluster.ts'
import { testMachineId } from '../src/machine.ts'
import { createApiRequest } from './api-cluster.ts'

type StreamPorts = NonNullable<FleetOptions['streamPorts']>

/** The journal of one machine. `followers` has an entry for each open `journalctl --follow`. */
function createJournal() {
  const entries: JournalEntry[] = []
  const followers = new Set<(entry: JournalEntry) => void>()
  const scanLog: StreamPorts['scanLog'] = async function* ({ units, order, sinceMs = 0, untilMs = Infinity }, signal) {
    const isSelected = ({ unit, timeMs }: JournalEntry) =>
      units.includes(unit) && timeMs >= sinceMs && timeMs <= untilMs
    const past = order === 'newest-first' ? entries.toReversed() : [...entries]
    const news = createChannel<JournalEntry>()
    if (order === 'follow') followers.add(news.send)
    else news.close()
    signal.addEventListener('abort', news.close)
    try {
      for (let at = 0; at < past.length; at += 100) yield past.slice(at, at + 100).filter(isSelected)
      for await (const entry of news) yield [entry].filter(isSelected)
    } finally {
      followers.delete(news.send)
    }
  }
  const readLog: FleetOptions['readLog'] = async function* ({ unit, lines }) {
    yield* entries.filter((entry) => entry.unit === unit).slice(-lines)
  }
  const write = (entry: JournalEntry): void => {
    entries.push(entry)
    for (const follower of followers) follower(entry)
  }
  return { scanLog, readLog, write, followers }
}

/** A request to a member's port for joins, with a verified certificate of this role. */
export const requestWithCertificate = (
  path: string,
  holder: string,
  role: 'agent' | 'operator' = 'agent',
): HttpRequest => ({
  ...createApiRequest('GET', path),
  peer: {
    kind: 'tcp',
    address: '10.0.0.9',
    port: 1,
    certificate: { commonName: '', fingerprint256: '', role: { role, holder } },
  },
})

type StreamClusterOptions = {
  /** The machine with this index is like one of the previous release: it opens no link. */
  readonly unlinked?: number
  readonly audit?: FleetOptions['audit']
}

/** Three machines. The first is the member, and serves the cluster's client. */
export async function createStreamCluster({ unlinked, audit }: StreamClusterOptions = {}) {
  const journals = [createJournal(), createJournal(), createJournal()] as const
  const sockets = new Set<{ readonly index: number; readonly close: () => void }>()
  /** Opens a WebSocket to the member, with the certificate of a machine. */
  const connectAs = async (index: number, path: string) => {
    const { onWebSocket, status } = await cluster
      .machine(0)
      .fleet()
      .streams(requestWithCertificate(path, testMachineId(index)))
    if (onWebSocket === undefined) throw new Error(`HTTP ${status}`)
    const [near, far] = createMessageSocketPair()
    sockets.add({ index, close: near.close })
    onWebSocket(far)
    return near
  }
  const machines = journals.map(({ scanLog, readLog }, index) => {
    const memberDialer = { listMembers: async () => [''], connect: (path: string) => connectAs(index, path) }
    const isLinked = index !== 0 && index !== unlinked
    return { ports: { readLog, audit, streamPorts: { scanLog }, memberDialer: isLinked ? memberDialer : undefined } }
  })
  const cluster = await createTestCluster({ machines })
  await cluster.clock.advance(2000)
  return {
    ...cluster,
    journals,
    connectAs,
    /** Writes a line to the journal of a machine, by default at the present time. */
    say: (index: 0 | 1 | 2, unit: string, message: string, more: Partial<JournalEntry> = {}): void =>
      journals[index].write({ timeMs: cluster.clock.nowMs(), unit, message, ...more }),
    /** Breaks all connections of a machine to the member. */
    disconnect(index: number): void {
      for (const socket of sockets) if (socket.index === index) socket.close()
    },
    /** Starts a unit on a machine. */
    async startOn(index: number, unit: string): Promise<void> {
      const text = `[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nMachineID=${testMachineId(index)}\n`
      await cluster.wait(cluster.client.putUnit(unit, { text, targetState: 'launched' }))
      await cluster.clock.advance(5000)
    },
  }
}

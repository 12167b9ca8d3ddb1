/** A journal for each machine of a test cluster, and the connections over which each machine reads those of the others. */

import { createMessageSocketPair, type HttpRequest } from '@cluster/http'
import type { JournalEntry } from '@cluster/unit-manager'
import type { TestMachine, TestMachineOptions } from '../machine.ts'
import { createMemoryJournal } from './memory-journal.ts'

/** A request to a member's port for joins, with a verified certificate of this role. */
export function requestWithCertificate(
  target: string,
  holder: string,
  role: 'agent' | 'operator' = 'agent',
): HttpRequest {
  const [path = '', query = ''] = target.split('?')
  const certificate = { commonName: '', fingerprint256: '', role: { role, holder } }
  return {
    method: 'GET',
    target,
    path,
    query: new URLSearchParams(query),
    headers: [],
    body: (async function* () {})(),
    peer: { kind: 'tcp', address: '10.0.0.9', port: 1, certificate },
    signal: new AbortController().signal,
  }
}

/** The time in which the machines open their connections. */
export const linkMs = 2000
/** Only the first machines are dialled, as in a real cluster, which has few members. */
const membersMax = 5

/** Machines are given by their index. `machineAt` may throw while the cluster is being created. */
export function createLogNetwork(count: number, machineAt: (index: number) => TestMachine) {
  const journals = Array.from({ length: count }, createMemoryJournal)
  const partitioned = new Set<number>()
  const sockets = new Set<{ readonly ends: readonly number[]; readonly close: () => void }>()

  async function connect(from: number, url: string) {
    const [, member, path = ''] = /^(\d+)(.*)$/.exec(url) ?? []
    const to = Number(member)
    if (partitioned.has(from) || partitioned.has(to) || !machineAt(to).isRunning()) throw new Error('no route to host')
    const request = requestWithCertificate(path, machineAt(from).id)
    const { onWebSocket, status } = await machineAt(to).fleet().streams(request)
    if (onWebSocket === undefined) throw new Error(`HTTP ${status}`)
    const [near, far] = createMessageSocketPair()
    const socket = { ends: [from, to], close: near.close }
    sockets.add(socket)
    near.closed.addEventListener('abort', () => sockets.delete(socket))
    onWebSocket(far)
    return near
  }

  return {
    portsOf(index: number, scanLog = (journals[index] ?? createMemoryJournal()).scanLog): TestMachineOptions['ports'] {
      const members = [...journals.keys()].slice(0, membersMax).filter((other) => other !== index)
      return {
        streamPorts: {
          scanLog,
          readUsage: async () => ({ units: [] }),
          openSession: () => Promise.reject(new Error('a simulated machine runs no commands')),
        },
        memberDialer: { listMembers: async () => members.map(String), connect: (url) => connect(index, url) },
      }
    },
    write: (index: number, entry: JournalEntry): void => journals[index]?.write(entry),
    /** Breaks the connections of a machine, and refuses new ones. */
    cut(index: number): void {
      partitioned.add(index)
      for (const { ends, close } of sockets) if (ends.includes(index)) close()
    },
    heal: (index: number): void => void partitioned.delete(index),
  }
}

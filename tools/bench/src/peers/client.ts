/**
 * The client of the applications. Its process is in a network namespace of the worker, but not in the worker's cgroup,
 * so neither its memory nor its processor time count.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import type { Packet } from 'dns-packet'
import { BenchError } from '../errors.ts'

export type Endpoint = { readonly host: string; readonly port: number }

export type HttpAnswer = { readonly status: number; readonly body: string }

/** Each call opens a connection of its own, is not repeated, and rejects after two seconds. */
export type Client = {
  readonly get: (endpoint: Endpoint, path: string) => Promise<HttpAnswer>
  /** Asks over TCP, because a hundred records fit no datagram. */
  readonly resolve: (server: string, type: 'A' | 'SRV', name: string) => Promise<Packet>
}

export type ClientRequest =
  | { readonly kind: 'http'; readonly endpoint: Endpoint; readonly path: string }
  | { readonly kind: 'dns'; readonly server: string; readonly type: 'A' | 'SRV'; readonly name: string }

type ClientReply<Answer> = { readonly id: number } & ({ readonly answer: Answer } | { readonly error: string })

/** Starts the client in the network namespace at this path. It ends when it is disposed of, or with this process. */
export async function openClient(root: string, networkFile: string): Promise<Client & Disposable> {
  const program = join(root, 'tools/bench/dist/peers-client.js')
  // A client that waits for the processor would time out, and blame the system for lost requests. Where the scheduler
  // groups processes by session, the priority of a process counts only within its group, so the group needs it too.
  const withPriority = 'echo -15 2> /dev/null > /proc/self/autogroup; exec nice -n -15 "$@"'
  const child = spawn('sh', ['-c', withPriority, 'sh', 'nsenter', `--net=${networkFile}`, process.execPath, program], {
    detached: true,
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  const ended = (): BenchError => new BenchError('bench/program-failed', 'the client of the applications has ended')
  const waiting = new Map<number, (reply: ClientReply<never>) => void>()
  child.on('message', (reply: ClientReply<never>) => waiting.get(reply.id)?.(reply))
  child.on('exit', () => {
    for (const [id, settle] of waiting) settle({ id, error: ended().message })
  })
  await Promise.race([once(child, 'message'), once(child, 'exit')])
  if (!child.connected) throw ended()
  let lastId = 0
  const ask = <Answer>(request: ClientRequest): Promise<Answer> =>
    new Promise((resolve, reject) => {
      const id = ++lastId
      const settle = (reply: ClientReply<Answer>): void => {
        waiting.delete(id)
        if ('answer' in reply) resolve(reply.answer)
        else reject(new Error(reply.error))
      }
      waiting.set(id, settle)
      child.send({ id, request }, (error) => error && settle({ id, error: ended().message }))
    })
  return {
    get: (endpoint, path) => ask({ kind: 'http', endpoint, path }),
    resolve: (server, type, name) => ask({ kind: 'dns', server, type, name }),
    [Symbol.dispose]: () => void child.kill(),
  }
}

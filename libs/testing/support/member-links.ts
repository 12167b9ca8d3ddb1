/** Partitions between members of a store without root: a TCP proxy before each member holds back what a cut link carries. */
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { freePort } from './free-port.ts'

const host = '127.0.0.1'

/** Opens a proxy for each ID. Pass `members` and `listenOf(id)` to the member. Dispose of the result. */
export async function openMemberLinks(ids: readonly string[]) {
  const ports = await Promise.all(ids.map(async (id) => ({ id, proxy: await freePort(), own: await freePort() })))
  const members = Object.fromEntries(ports.map(({ id, proxy }) => [id, `http://${host}:${proxy}`]))
  const sockets = new Set<Socket>()
  let isCut = (_from: string, _to: string): boolean => false
  let held: (() => void)[] = []

  /** Like TCP over a link that drops packets, it loses nothing: the data arrives in order when the link is back. */
  function relay(source: Socket, target: Socket, from: string, to: string): (chunk: Buffer) => void {
    const send = (deliver: () => void): void => {
      if (isCut(from, to)) held.push(() => send(deliver))
      else deliver()
    }
    const forward = (chunk: Buffer): void => send(() => target.write(chunk))
    source.on('data', forward).on('close', () => send(() => target.end()))
    return forward
  }
  const track = (socket: Socket): Socket => {
    sockets.add(socket)
    return socket
      .setNoDelay()
      .on('error', () => undefined)
      .on('close', () => sockets.delete(socket))
  }
  const servers = ports.map(({ id, proxy, own }) =>
    createServer((caller) => {
      track(caller).once('data', (head: Buffer) => {
        // The handshake has the URL of its sender (docs/formats/peer.md).
        const url = /^x-urls: (\S+)/im.exec(head.toString('latin1'))?.[1]
        const from = ids.find((one) => members[one] === url) ?? ''
        const member = track(connect(own, host))
        relay(caller, member, from, id)(head)
        relay(member, caller, id, from)
      })
    }).listen(proxy, host),
  )
  await Promise.all(servers.map((server) => once(server, 'listening')))

  /** Replaces the cuts. */
  const cut = (next: typeof isCut): void => {
    const waiting = held
    held = []
    isCut = next
    for (const retry of waiting) retry()
  }
  return {
    members,
    listenOf: (id: string) => ({ kind: 'tcp', host, port: ports.find((one) => one.id === id)?.own ?? 0 }) as const,
    cut,
    isolate: (id: string): void => cut((from, to) => from === id || to === id),
    heal: (): void => cut(() => false),
    async [Symbol.asyncDispose](): Promise<void> {
      for (const socket of sockets) socket.destroy()
      await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
    },
  }
}

/**
 * Finds the user of the process at the other end of a loopback connection. Any user may bind a free port above 1024, so
 * the address alone says nothing about who answers. Source: the kernel's Documentation/networking/proc_net_tcp.rst.
 */
// Not `node:fs/promises`: that would load at the start of every client, and this loads on first use.
import { promises as fs } from 'node:fs'
import type { Socket } from 'node:net'
import { endianness } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { isLocalOnly } from './address.ts'
import { HttpError } from './errors.ts'

/** The users that may run a server on a loopback address. */
export type ServerOwnerPolicy = {
  /** Whether the user with this numeric ID may own the listening socket. */
  readonly allows: (uid: number) => boolean
  /** The remedy for a refused server. */
  readonly hint: string
}

/** The kernel's table is not read atomically, so a row can be missed. */
const missesMax = 5

/**
 * Resolves when an allowed user has accepted the connection. Connections to other machines, and systems without
 * /proc/net/tcp, are not checked. Destroy the socket to end the wait.
 *
 * @throws HttpError `http/permission-denied`
 */
export async function verifyServerOwner(socket: Socket, { allows, hint }: ServerOwnerPolicy): Promise<void> {
  const { remoteAddress: host = '', remotePort: port = 0, localAddress = '', localPort = 0 } = socket
  if (!socket.destroyed && !isLocalOnly({ kind: 'tcp', host, port })) return
  const refusal = (reason: string) =>
    new HttpError('http/permission-denied', `nothing was sent to port ${port} of this machine: ${reason}`, { hint })
  for (let misses = 0, delayMs = 1; !socket.destroyed && misses < missesMax; delayMs = Math.min(delayMs * 2, 50)) {
    const tables = await Promise.all(['tcp', 'tcp6'].map((name) => readTable(`/proc/self/net/${name}`)))
    if (tables[0] === undefined) return
    const ends = findServerEnds(tables.join('\n'), endPattern(host, port), endPattern(localAddress, localPort))
    const stranger = ends.find(({ uid, isAccepted }) => isAccepted && !allows(uid))
    if (stranger !== undefined) throw refusal(`the user with ID ${stranger.uid} listens there`)
    if (ends.length === 0) misses += 1
    else if (ends.every(({ isAccepted }) => isAccepted)) return
    await sleep(delayMs)
  }
  throw refusal('no process was found that has accepted the connection')
}

const readTable = (path: string): Promise<string | undefined> =>
  fs
    .readFile(path, 'latin1')
    .catch((error: NodeJS.ErrnoException) => (error.code === 'ENOENT' ? undefined : Promise.reject(error)))

/**
 * A pattern for one end of a loopback connection. The address must match too: any user can connect the same two ports
 * at other addresses, to a server of an allowed user. An IPv6 socket lists an IPv4 address in its mapped form.
 */
function endPattern(address: string, port: number): string {
  const word = (bytes: readonly number[]): string =>
    Buffer.from(endianness() === 'LE' ? bytes.toReversed() : bytes).toString('hex')
  const host =
    address === '::1'
      ? `0{24}${word([0, 0, 0, 1])}`
      : `(?:0{16}${word([0, 0, 255, 255])})?${word(address.replace('::ffff:', '').split('.').map(Number))}`
  return `${host}:${port.toString(16).padStart(4, '0')}`.toUpperCase()
}

/**
 * The server's sockets of the connection between two ends. A socket has an inode only while a process holds it;
 * before that, old kernels list it as root's.
 */
function findServerEnds(table: string, server: string, client: string) {
  // The states are ESTABLISHED and SYN_RECV.
  const row = new RegExp(` ${server} ${client} 0[13] \\S+ \\S+ \\S+ +(\\d+) +\\d+ (\\d+)`, 'g')
  return [...table.matchAll(row)].map(([, uid, inode]) => ({ uid: Number(uid), isAccepted: inode !== '0' }))
}

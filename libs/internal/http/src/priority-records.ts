/** How many TLS records of a connection may skip the scheduler for strangers, because they carry an authorized body. */
import type { Socket } from 'node:net'

const recordBytesMax = 16 * 1024
const counts = new WeakMap<Socket, number>()

/** Counts records and not bytes: a client that sends tiny ones, which cost as much each, is soon scheduled again. */
export const prioritizeRecords = (socket: Socket, bodyBytes: number): void =>
  void counts.set(socket, Math.ceil(bodyBytes / recordBytesMax))

/** Uses up one of these records. Returns whether one was left. */
export function takePriorityRecord(socket: Socket): boolean {
  const count = counts.get(socket) ?? 0
  if (count > 0) counts.set(socket, count - 1)
  return count > 0
}

/**
 * Runs a group of agents in a separate process. The first message describes them. Each further one is the number of
 * machines to power off, and its reply is a `GroupStatus`.
 */
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { systemClock } from '@cluster/prelude'
import { connectJoinedAgent, type JoinOptions } from './joined-agent.ts'
import { bootGroup, type MachineGroup, type MachineGroupOptions } from './machines.ts'

const sockets = new Set<Socket>()
let closedBytes = 0
const bytesOf = (socket: Socket): number => socket.bytesRead + socket.bytesWritten
// These are the TCP sockets below TLS, so their counters include its records and handshakes.
subscribe('net.client.socket', (message) => {
  const { socket } = message as { readonly socket: Socket }
  if ('encrypted' in socket) return
  sockets.add(socket)
  socket.once('close', () => {
    closedBytes += bytesOf(socket)
    sockets.delete(socket)
  })
})

let group: MachineGroup | undefined
process.on('message', async (message: number | (MachineGroupOptions & JoinOptions)) => {
  if (typeof message !== 'number') group = bootGroup(message, connectJoinedAgent(message), systemClock)
  else {
    if (message > 0) await group?.powerOff(message)
    const tlsBytes = [...sockets].reduce((sum, socket) => sum + bytesOf(socket), closedBytes)
    process.send?.({ ...(await group?.census()), tlsBytes })
  }
})
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'))

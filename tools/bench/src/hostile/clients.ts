/**
 * Runs the attacking clients in a separate process: `HOST PORT ATTACK COUNT`. Prints `open` when every client has sent
 * its request or was refused. Exits, closing all connections, when its standard input closes.
 */
import { connect } from 'node:net'
import { attackNames, attacks } from './attacks.ts'

const [host = '', port = '', name = '', count = ''] = process.argv.slice(2)
const attack = attackNames.find((one) => one === name)
const request = Buffer.from(attack === undefined ? '' : attacks[attack].request, 'latin1')

const openClient = (): Promise<void> =>
  new Promise((resolve) => {
    const socket = connect({ host, port: Number(port) })
    socket.pause()
    socket.on('error', () => undefined)
    socket.once('close', () => resolve())
    socket.once('connect', () => {
      socket.write(request)
      // Does not wait for the write: the server may stop reading, and only the open connection matters.
      resolve()
    })
  })

for (let opened = 0; opened < Number(count); opened += 100) {
  await Promise.all(Array.from({ length: Math.min(100, Number(count) - opened) }, openClient))
}
process.stdout.write('open\n')
process.stdin.resume().once('end', () => process.exit())

/** Stands in for `ssh -L SOCKET:… -- HOST`: forwards to the socket that the JSON in SOCKETS_BY_HOST has for HOST. */
import { writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'

const after = (word) => process.argv[process.argv.indexOf(word) + 1]
const target = JSON.parse(process.env.SOCKETS_BY_HOST)[after('--')]
writeFileSync(`${process.env.HOME}/ssh.pid`, String(process.pid))
createServer((socket) => pipeline(socket, connect(target), socket, () => undefined)).listen(
  after('-L').split(':')[0],
  () => process.stdout.write('open\n'),
)

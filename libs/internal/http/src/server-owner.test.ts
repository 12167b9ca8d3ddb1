import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { assert } from '@cluster/prelude'
import { expect, it, onTestFinished } from 'vitest'
import { verifyServerOwner } from './server-owner.ts'

const anyone = { allows: () => true, hint: '' }

async function listen(host: string, port = 0) {
  const server = createServer({ allowHalfOpen: true }).listen(port, host)
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const address = server.address()
  assert(typeof address === 'object' && address !== null, 'the server has a port')
  const listeningPort = address.port
  /** Resolves to both ends of a new connection. */
  async function open(from: { host: string; localAddress?: string; localPort?: number }) {
    const client = connect({ ...from, port: listeningPort, allowHalfOpen: true })
    const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')])
    const ends: [Socket, Socket] = [client, accepted]
    for (const end of ends) onTestFinished(() => void end.destroy())
    return ends
  }
  return { port: listeningPort, open }
}

it.each([
  ['127.0.0.1', '127.0.0.1'],
  ['127.1.2.3', '127.1.2.3'],
  ['127.0.0.1', '::ffff:127.0.0.1'],
  ['::ffff:127.0.0.1', '127.0.0.1'],
  ['::1', '::1'],
])('finds the owner of a server at %s for a client of %s', async (address, host) => {
  const [client] = await (await listen(address)).open({ host })
  await verifyServerOwner(client, anyone)
  await expect(verifyServerOwner(client, { ...anyone, allows: () => false })).rejects.toThrow('listens there')
})

it.each([
  ['another server address', '127.0.0.2', '127.0.0.1'],
  ['another client address', '127.0.0.1', '127.0.0.3'],
])('a connection with the same ports and %s does not vouch for a server', async (_, host, localAddress) => {
  const impostor = await listen('127.0.0.1')
  const [client, accepted] = await impostor.open({ host: '127.0.0.1', localAddress: '127.0.0.1' })
  const allowed = host === '127.0.0.1' ? impostor : await listen(host, impostor.port)
  await allowed.open({ host, localAddress, localPort: client.localPort ?? 0 })
  // A half-closed socket can still read the password, but is no longer listed as established.
  accepted.end()
  await once(client.resume(), 'end')
  await expect(verifyServerOwner(client, anyone)).rejects.toMatchObject({ code: 'http/permission-denied' })
})

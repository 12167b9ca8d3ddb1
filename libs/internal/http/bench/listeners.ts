/**
 * What a request costs the server: our own listener beside node's, with the same handler, in processor time. Run by hand:
 *
 *   npx esbuild bench/listeners.ts --bundle --platform=node --format=esm --conditions=@cluster/source \
 *     --outfile=/tmp/listeners.mjs && node /tmp/listeners.mjs
 */
import { fork } from 'node:child_process'
import { connect } from 'node:net'
import { fileURLToPath } from 'node:url'
import type { ExchangeHandler } from '../src/exchange.ts'
import { serveExchanges } from '../src/serve-fast.ts'
import { serveExchangesOverNode } from '../test/exchange-over-node.ts'

const listeners = { own: serveExchanges, node: serveExchangesOverNode }
type Name = keyof typeof listeners
const isName = (text: string | undefined): text is Name => text === 'own' || text === 'node'

const connections = 64
const requestsEach = 400
const value = 'v'.repeat(256)
const head = 'Content-Type: application/json\r\nX-Etcd-Index: 12345\r\nX-Raft-Index: 23456\r\nX-Raft-Term: 2\r\n'
const requests = {
  GET: 'GET /v2/keys/bench/some/key-1 HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n',
  PUT: `PUT /v2/keys/bench/some/key-1 HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: ${value.length + 6}\r\n\r\nvalue=${value}`,
} as const

/** Responds like the store: a few headers and about 400 bytes. */
const handler: ExchangeHandler = (exchange) => {
  exchange.header('content-type')
  exchange.respond(200, head, `{"length":${exchange.body.length},"value":"${value}"}\n`)
}

async function serveHere(name: Name): Promise<void> {
  const listener = await listeners[name](handler, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  const { address } = listener
  process.send?.(address.kind === 'tcp' ? address.port : 0)
  process.on('message', () => {
    const { user, system } = process.cpuUsage()
    process.send?.(user + system)
  })
  process.on('disconnect', () => listener.close(0))
}

/** One request after the other on each connection. */
function ask(port: number, request: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1')
    let left = requestsEach
    let seen = ''
    socket.setEncoding('latin1')
    socket.on('error', reject)
    socket.on('connect', () => socket.write(request))
    socket.on('data', (text: string) => {
      seen += text
      if (!seen.endsWith('}\n')) return
      seen = ''
      left -= 1
      if (left > 0) socket.write(request)
      else {
        socket.end()
        resolve()
      }
    })
  })
}

async function measure(name: Name): Promise<void> {
  const server = fork(fileURLToPath(import.meta.url), [name])
  const next = (): Promise<number> => new Promise((resolve) => server.once('message', (told) => resolve(Number(told))))
  const port = await next()
  const used = (): Promise<number> => {
    const told = next()
    server.send('')
    return told
  }
  const costs: string[] = []
  for (const [method, request] of Object.entries(requests)) {
    const run = (): Promise<unknown> => Promise.all(Array.from({ length: connections }, () => ask(port, request)))
    // Once to warm up.
    await run()
    const before = await used()
    await run()
    const microseconds = ((await used()) - before) / (connections * requestsEach)
    costs.push(`${method} ${microseconds.toFixed(1)} µs`)
  }
  console.log(`${name.padEnd(4)} ${costs.join('  ')}`)
  server.disconnect()
}

const [, , role] = process.argv
if (isName(role)) await serveHere(role)
else for (const name of ['own', 'node', 'own', 'node', 'own', 'node'] as const) await measure(name)

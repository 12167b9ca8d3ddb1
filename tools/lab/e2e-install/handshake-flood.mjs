/**
 * A stranger who opens TLS connections without a pause. It runs on a machine of the lab, and prints
 * how many connections each port has answered. usage: node handshake-flood.mjs PLAN.json
 */
import { readFileSync } from 'node:fs'
import { connect, createSecureContext } from 'node:tls'

const { targets, sources, chains, seconds } = JSON.parse(readFileSync(process.argv[2], 'utf8'))
// Creating a context parses its chain, so the stranger pays for each chain once.
const contexts = chains.map((chain) => createSecureContext(chain))
const answered = Object.fromEntries(targets.map(({ host, port }) => [`${host}:${port}`, 0]))
console.log('started')
const endMs = performance.now() + seconds * 1000

async function flood({ host, port }, localAddress) {
  for (let count = 0; performance.now() < endMs; count += 1) {
    const secureContext = contexts[count % contexts.length]
    const socket = connect({ host, port, localAddress, secureContext, rejectUnauthorized: false })
    socket.on('error', () => undefined).setTimeout(15_000, () => socket.destroy())
    socket.once('keylog', () => {
      answered[`${host}:${port}`] += 1
    })
    // A port that asks for no certificate gets requests instead.
    socket.resume().write(`${'GET /fleet/v1/units HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(100)}GET / HTTP/1.0\r\n\r\n`)
    await new Promise((resolve) => socket.on('close', resolve))
  }
}

await Promise.all(targets.flatMap((target) => sources.map((source) => flood(target, source))))
console.log(JSON.stringify(answered))

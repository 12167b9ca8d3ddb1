/**
 * A user who sends costly requests without a pause. It runs on a machine of the lab, and prints how often each status
 * was the answer. usage: node request-flood.mjs REQUESTS.json.gz HOST TOKEN_FILE SECONDS
 */
import { readFileSync } from 'node:fs'
import { Agent, request } from 'node:https'
import { connect } from 'node:tls'
import { gunzipSync } from 'node:zlib'

const [file, host, tokenFile, seconds] = process.argv.slice(2)
const requests = JSON.parse(gunzipSync(readFileSync(file)))
const authorization = `Bearer ${readFileSync(tokenFile, 'utf8').trim()}`
const server = { host, port: 2381, rejectUnauthorized: false }
const agent = new Agent({ keepAlive: true })
const endMs = performance.now() + seconds * 1000
const statuses = {}

/** Hangs up after some seconds, which ends a watch, and leaves unfinished work behind. */
const send = ({ body, headers, ...rest }) =>
  new Promise((resolve) => {
    const signal = AbortSignal.timeout(5000)
    request({ ...server, ...rest, agent, signal, headers: { ...headers, authorization } }, (response) => {
      statuses[response.statusCode] = (statuses[response.statusCode] ?? 0) + 1
      response.on('error', resolve).resume()
    })
      .on('error', resolve)
      .on('close', resolve)
      .end(body)
  })

let sent = 0
async function sendInTurn() {
  while (performance.now() < endMs || sent < requests.length) await send(requests[sent++ % requests.length])
}

/** Pipelines requests on one connection. */
async function sendAtOnce(path, count) {
  const socket = connect(server).on('error', () => undefined)
  socket.resume().write(`GET ${path} HTTP/1.1\r\nHost: a\r\nAuthorization: ${authorization}\r\n\r\n`.repeat(count))
  await new Promise((resolve) => setTimeout(resolve, 5000))
  socket.destroy()
}

await Promise.all(Array.from({ length: 6 }, sendInTurn))
for (const path of ['/fleet/v1/units', '/fleet/v1/watch'])
  await Promise.all([100, 100, 100, 2000].map((count) => sendAtOnce(path, count)))
agent.destroy()
console.log(JSON.stringify(statuses))

// Runs a command while it sends POSTs to a URL at a steady rate. It repeats no request:
//   node post-load.mjs URL[,URL...] COMMAND...
// Each body is a line that no other request has. The last line of the output is the result, as JSON.
// `retried` lists the requests for which the web server had to ask its database more than once.
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

const [urls, program, ...args] = process.argv.slice(2)
const everyMs = 100
/** On a starved host, an unbounded backlog would make requests last longer than any drain. */
const inFlightMax = 4
let inFlight = 0
/** The load goes on after the command, while the last instance drains and stops. */
const afterMs = 7000
const result = { answered: 0, lost: [], retried: [], slow: [] }

async function post(url) {
  const sentAt = new Date()
  inFlight++
  try {
    const sending = request(url, { method: 'POST', agent: false, signal: AbortSignal.timeout(30_000) })
    const [response] = await once(sending.end(`${randomUUID()}\n`), 'response')
    const body = await text(response)
    if (response.statusCode !== 200 || body !== 'Thank you\n')
      throw new Error(`${response.statusCode} ${body.slice(0, 80)}`)
    result.answered++
    if (response.headers.attempts !== '1') result.retried.push(sentAt.toISOString())
  } catch (error) {
    result.lost.push(`${sentAt.toISOString()} ${url}: ${error.message}`)
  }
  inFlight--
  if (Date.now() - sentAt > 2000) result.slow.push(`${sentAt.toISOString()} ${Date.now() - sentAt} ms`)
}

const posts = []
const timer = setInterval(() => inFlight < inFlightMax && posts.push(...urls.split(',').map(post)), everyMs)
const [code] = await once(spawn(program, args, { stdio: 'inherit' }), 'exit')
await sleep(afterMs)
clearInterval(timer)
await Promise.all(posts)
console.log(JSON.stringify({ code, ...result }))

/** A bare `node:http2` server that answers every call with the same bytes. No server on that module is faster. */
import { createServer, type ServerHttp2Stream } from 'node:http2'
import { prefixed } from './load.ts'

const response = prefixed(Buffer.alloc(320))
const withTrailers = { waitForTrailers: true, sendDate: false, endStream: false }
const ignore = (): void => undefined
let waiting: ServerHttp2Stream[] = []

/** Answering the calls of one turn together is a tenth faster than answering each at once. */
function respondToAll(): void {
  for (const stream of waiting.filter(({ closed, destroyed }) => !closed && !destroyed)) {
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, withTrailers)
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).end(response)
  }
  waiting = []
}

const server = createServer({ maxSessionMemory: 1000 }).on('stream', (stream: ServerHttp2Stream) => {
  stream.on('error', ignore).on('data', () => waiting.push(stream) === 1 && setImmediate(respondToAll))
})
server.listen(0, '127.0.0.1', () => process.send?.(server.address()))
process.on('disconnect', () => process.exit())

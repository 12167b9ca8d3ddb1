/**
 * Streams the responses for large directories and values. The store returns them in chunks, which are sent no faster
 * than the client reads. An open read keeps old versions of keys in memory, so only a few run at once, the others wait,
 * and a client that stops reading is disconnected.
 */
import type { Exchange } from '@cluster/http'
import type { ByteString } from '@cluster/prelude'
import type { Timers } from '@cluster/replica/internal'
import { serverLimits } from '../limits.ts'
import type { ChunkedResponseBody } from './listing-body.ts'

export interface ChunkedResponder {
  /**
   * Responds at once if the body fits in one chunk. Otherwise starts streaming it, or queues the request if too many
   * large reads are open.
   *
   * @param readAgain repeats the read when a queued request is served; may call `send` again
   */
  send(exchange: Exchange, body: ChunkedResponseBody, head: string, readAgain: () => void): void
}

export function createChunkedResponder(timers: Timers): ChunkedResponder {
  const { largeReadsMax, largeReadStallMs, largeReadStallInLineMs } = serverLimits
  let openCount = 0
  /** Functions that disconnect stalled clients to make room for queued reads, longest stall first. */
  const slow = new Set<() => void>()
  const line: (() => void)[] = []

  const admit = (): void => {
    // A dequeued read may have become small, or its client may have gone, which leaves room for the next.
    while (openCount < largeReadsMax && line.length > 0) line.shift()?.()
  }

  const begin = (exchange: Exchange, first: ByteString, body: ChunkedResponseBody, head: string): void => {
    const answer = exchange.stream(200, head)
    let isOver = false
    const finish = (): void => {
      if (isOver) return
      isOver = true
      slow.delete(cutOff)
      body.close()
      openCount -= 1
      admit()
    }
    const cutOff = (): void => {
      if (isOver) return
      finish()
      answer.abort()
    }
    const step = (): void => {
      if (!isOver) send(body.next())
    }
    const send = (slice: ByteString): void => {
      if (body.isComplete) {
        answer.end(slice)
        finish()
        return
      }
      if (answer.write(slice)) {
        timers.nextTurn(step)
        return
      }
      const stopWaiting = [
        timers.after(largeReadStallMs, cutOff),
        timers.after(largeReadStallInLineMs, () => {
          if (line.length > 0) cutOff()
          else if (!isOver) slow.add(cutOff)
        }),
      ]
      answer.onDrain(() => {
        for (const stop of stopWaiting) stop()
        slow.delete(cutOff)
        step()
      })
    }
    openCount += 1
    exchange.onGone(finish)
    send(first)
  }

  return {
    send: (exchange, body, head, readAgain) => {
      const first = body.next()
      if (body.isComplete) return exchange.respond(200, head, first)
      if (exchange.method === 'HEAD') {
        // The length is unknown without rendering the whole body. etcd sends no `Content-Length` for large answers
        // either.
        body.close()
        exchange.stream(200, head).end()
        return
      }
      if (openCount < largeReadsMax) return begin(exchange, first, body, head)
      body.close()
      let isGone = false
      exchange.onGone(() => {
        isGone = true
      })
      line.push(() => {
        if (!isGone) readAgain()
      })
      const [slowest] = slow
      slowest?.()
    },
  }
}

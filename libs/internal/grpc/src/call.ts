/** Receives the response messages and the final status of one call on an HTTP/2 stream. */
import { type ClientHttp2Stream, constants, type IncomingHttpHeaders } from 'node:http2'
import { toConnectionError } from './connection.ts'
import { GrpcError, grpcStatusToErrorCode, httpStatusToErrorCode } from './errors.ts'
import { FrameReader } from './frame.ts'
import { decodeGrpcMessageHeader } from './headers.ts'

export type ReceiveOptions = {
  /** The URL of the method, for error messages: `http://10.0.0.1:2379/etcdserverpb.KV/Put`. */
  readonly place: string
  readonly sizeBytesMax: number
  /** Called for each chunk of data, even a partial message. */
  readonly onProgress?: () => void
  readonly onMessage: (message: Buffer) => void
  /** Called once, when the call ends; `undefined` means status OK. */
  readonly onEnd: (error: GrpcError | undefined) => void
}

/** Reads a stream until the call ends. Returns a function that cancels the call with an error. */
export function receiveResponse(stream: ClientHttp2Stream, options: ReceiveOptions): (reason: GrpcError) => void {
  const { place, sizeBytesMax, onProgress, onMessage, onEnd } = options
  const frames = new FrameReader(sizeBytesMax)
  let status: IncomingHttpHeaders | undefined
  let httpStatus = 200
  let isOver = false

  const end = (error: GrpcError | undefined): void => {
    if (isOver) return
    isOver = true
    // A call that both sides have ended needs no reset, and servers limit the rate of resets.
    const isComplete = stream.readableEnded && stream.writableEnded
    if (!stream.closed && !isComplete) stream.close(constants.NGHTTP2_CANCEL)
    onEnd(error)
  }
  const verdict = (): GrpcError | undefined => {
    if (status?.['grpc-status'] !== undefined) return failureOf(status, place)
    if (httpStatus !== 200)
      return new GrpcError(httpStatusToErrorCode(httpStatus), `${place}: HTTP status ${httpStatus}`)
    return cutOff(stream, place)
  }

  stream.on('response', (headers) => {
    httpStatus = Number(headers[':status'] ?? 200)
    status = headers
  })
  stream.on('trailers', (trailers) => {
    status = trailers
  })
  stream.on('data', (chunk: Buffer) => {
    onProgress?.()
    if (isOver || httpStatus !== 200) return
    try {
      for (const message of frames.read(chunk)) if (!isOver) onMessage(message)
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error
      end(new GrpcError(error.code, `${place}: ${error.message}`, { hint: error.hint }))
    }
  })
  stream.on('end', () => {
    if (status?.['grpc-status'] !== undefined || httpStatus !== 200) end(verdict())
  })
  stream.on('error', (error) =>
    end(status?.['grpc-status'] === undefined ? streamFailed(error, stream, place) : verdict()),
  )
  stream.on('close', () => end(verdict()))
  return end
}

function failureOf(headers: IncomingHttpHeaders, place: string): GrpcError | undefined {
  const code = grpcStatusToErrorCode(Number(headers['grpc-status']))
  if (code === undefined) return undefined
  const details = decodeGrpcMessageHeader(String(headers['grpc-message'] ?? ''))
  return new GrpcError(code, `${place}: ${details === '' ? code.slice('grpc/'.length) : details}`, { details })
}

/** REFUSED_STREAM guarantees that the server did not process the request (RFC 9113 §8.7). */
const wasRefused = (stream: ClientHttp2Stream): boolean => stream.rstCode === constants.NGHTTP2_REFUSED_STREAM

const cutOff = (stream: ClientHttp2Stream, place: string): GrpcError =>
  new GrpcError('grpc/unavailable', `${place} ended without a status`, { mayHaveArrived: !wasRefused(stream) })

function streamFailed(error: unknown, stream: ClientHttp2Stream, place: string): GrpcError {
  if (wasRefused(stream)) return cutOff(stream, place)
  const { hint, cause, mayHaveArrived } = toConnectionError(error, new URL(place).origin)
  return new GrpcError('grpc/unavailable', `${place} was called and did not answer`, { hint, cause, mayHaveArrived })
}

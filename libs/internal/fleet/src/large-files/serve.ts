/** Sends this member's copies of large files to machines and to users, within limits for each caller. */
import { getHeader, type HttpRequest, type HttpResponse, textResponse } from '@cluster/http'
import { linkPath } from '../streams/protocol.ts'
import type { LargeFileContext } from './ports.ts'

/** Machines fetch `PATH/SHA256` at a member's port for joins, where only the paths of streams take a certificate. */
export const largeFilesPath = `${linkPath}/files`

/**
 * The open downloads of one caller, and of all together: each holds a chunk and its ciphertext. Members do not count towards the total, so
 * that agents cannot delay an upload.
 */
const streamLimits = { callerMax: 4, totalMax: 32 } as const
const chunkBytes = { member: 256 * 1024, other: 128 * 1024 } as const

type Caller = { readonly name: string; readonly isMember: boolean }

/** `onMissing` is called when a copy that was asked for is missing or damaged. */
export function createLargeFileServer({ storage, events }: LargeFileContext, onMissing: () => void) {
  const streams = new Set<Caller>()

  function admit(caller: Caller, signal: AbortSignal): (() => void) | undefined {
    const open = [...streams]
    if (open.filter(({ name }) => name === caller.name).length >= streamLimits.callerMax) return undefined
    if (!caller.isMember && open.filter(({ isMember }) => !isMember).length >= streamLimits.totalMax) return undefined
    const stream = { ...caller }
    const release = (): void => {
      streams.delete(stream)
      signal.removeEventListener('abort', release)
    }
    signal.throwIfAborted()
    streams.add(stream)
    // A body that is never read has no `finally`.
    signal.addEventListener('abort', release)
    return release
  }

  /** Answers with 200 or 206 and the bytes, or else with 404, 416 or 429 and a sentence. */
  async function respond(caller: Caller, sha256: string, { headers, signal }: HttpRequest): Promise<HttpResponse> {
    const release = admit(caller, signal)
    if (release === undefined) {
      events.largeFileStreamRefused()
      return textResponse(429, 'too many large files are being downloaded: try again', [['Retry-After', '1']])
    }
    const sizeBytes = await storage.verify(sha256).catch((error: unknown) => void events.largeFilesFailed(error))
    const range = sizeBytes === undefined ? undefined : parseRange(getHeader(headers, 'Range'), sizeBytes)
    if (sizeBytes === undefined || range === undefined) release()
    if (sizeBytes === undefined) {
      onMissing()
      return textResponse(404, 'this member has no such file')
    }
    if (range === undefined)
      return textResponse(416, `the file has ${sizeBytes} bytes`, [['Content-Range', `bytes */${sizeBytes}`]])
    const { offset, end, isPartial } = range
    async function* borrow(): AsyncGenerator<Uint8Array> {
      try {
        for await (const chunk of storage.read(
          sha256,
          offset,
          end - offset,
          chunkBytes[caller.isMember ? 'member' : 'other'],
        )) {
          events.largeFileBytes('sent', chunk.length)
          yield chunk
        }
      } finally {
        release?.()
      }
    }
    const place = isPartial ? [['Content-Range', `bytes ${offset}-${end - 1}/${sizeBytes}`] as const] : []
    return {
      status: isPartial ? 206 : 200,
      headers: [['Content-Length', `${end - offset}`], ['Accept-Ranges', 'bytes'], ...place],
      body: {
        borrow,
        async *[Symbol.asyncIterator]() {
          for await (const chunk of borrow()) yield chunk.slice()
        },
      },
    }
  }

  return {
    respondToUser: (user: string, sha256: string, request: HttpRequest) =>
      respond({ name: `user ${user}`, isMember: false }, sha256, request),
    /** Any machine of the cluster may fetch any file whose hash it knows. */
    async respondToMachine(request: HttpRequest): Promise<HttpResponse> {
      const { peer, method, path } = request
      const { role, holder } = (peer.kind === 'tcp' && peer.certificate?.role) || {}
      if (role !== 'agent' && role !== 'member') return textResponse(403, 'this needs the certificate of a machine')
      const sha256 = path.slice(largeFilesPath.length + 1)
      if (method !== 'GET' || !/^[0-9a-f]{64}$/.test(sha256)) return textResponse(400, 'GET a file by its SHA-256')
      return await respond({ name: `machine ${holder}`, isMember: role === 'member' }, sha256, request)
    },
  }
}

/**
 * The bytes that `Range` asks for; `undefined` if the file has none of them. A header that is not one valid range asks
 * for the whole file.
 *
 * @see RFC 9110 §14.1.2, §14.2
 */
function parseRange(header: string | undefined, sizeBytes: number) {
  const [, first = '', last = ''] = /^bytes=(\d*)-(\d*)$/.exec(header ?? '') ?? []
  const isValid = first === '' ? last !== '' : last === '' || Number(first) <= Number(last)
  if (!isValid) return { offset: 0, end: sizeBytes, isPartial: false }
  const offset = first === '' ? Math.max(0, sizeBytes - Number(last)) : Number(first)
  const end = first === '' || last === '' ? sizeBytes : Math.min(sizeBytes, Number(last) + 1)
  return offset < end ? { offset, end, isPartial: true } : undefined
}

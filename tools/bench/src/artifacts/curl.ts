/** The peer of the benchmark: `curl --upload-file` with TLS, to a server that only writes the file and flushes it. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { createWriteStream, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:https'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'

/** The time of `count` uploads, one after the other. The server has the certificate of the first member. */
export async function timeCurl(file: string, folder: string, count: number): Promise<number> {
  const [key, cert] = ['machine.key', 'machine.crt'].map((name) => readFileSync(join(folder, 'member0/trust', name)))
  const copies = Array.from({ length: count }, (_, at) => join(folder, `curl${at}`))
  const server = createServer({ key, cert }, (request, response) => {
    const copy = createWriteStream(join(folder, request.url ?? ''), { flush: true, highWaterMark: 1024 * 1024 })
    void pipeline(request, copy).then(
      () => response.end(),
      () => response.destroy(),
    )
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  try {
    const { port } = Object(server.address())
    const startMs = performance.now()
    for (const at of copies.keys())
      await promisify(execFile)('curl', ['-fsSk', '--upload-file', file, `https://127.0.0.1:${port}/curl${at}`])
    return performance.now() - startMs
  } finally {
    server.close()
    for (const copy of copies) rmSync(copy, { force: true })
  }
}

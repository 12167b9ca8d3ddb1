/** Ports for programs that must be told theirs before they start. */
import { createServer, type ListenOptions, type Server } from 'node:net'

/** Below those that the kernel hands out by itself, so that no connection takes one between the look and the use. */
const [first, count] = [10_000, 22_000]
/** Processes that run side by side have neighbouring numbers; each begins at a place of its own. */
let next = process.pid * 64

/** A port that nobody listens on at the address, and that no process has been given before. */
export async function freePort(address = '127.0.0.1'): Promise<number> {
  for (let tries = 0; tries < count; tries += 1) {
    next += 1
    const port = first + (next % count)
    if (await isFree(port, address)) return port
  }
  throw new Error(`no port from ${first} to ${first + count - 1} is free on ${address}`)
}

/** The first of three in a row, as `fleetctl cluster init` takes them. */
export async function threeFreePorts(address = '127.0.0.1'): Promise<number> {
  for (let tries = 0; tries < count; tries += 1) {
    const port = first + ((next + 1) % count)
    // Taken at once: others may look for theirs meanwhile.
    next += 3
    const areFree = await Promise.all([port, port + 1, port + 2].map((one) => isFree(one, address)))
    if (areFree.every((one) => one)) return port
  }
  throw new Error(`no three ports in a row are free on ${address}`)
}

async function isFree(port: number, host: string): Promise<boolean> {
  // Recorded scripts name these as ports on which nobody listens.
  if (port >= 21_990 && port <= 21_999) return false
  // Seconds may pass until a program listens. This name keeps other tests off the port for as long as this process lives.
  if (process.platform === 'linux' && !(await listen({ path: `\0cluster-test-port-${port}` }))?.unref()) return false
  const server = await listen({ port, host })
  return server !== undefined && new Promise((resolve) => server.close(() => resolve(true)))
}

/** Undefined: somebody else listens there. */
function listen(where: ListenOptions): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'EADDRINUSE') resolve(undefined)
      else reject(error)
    })
    server.listen(where, () => resolve(server))
  })
}

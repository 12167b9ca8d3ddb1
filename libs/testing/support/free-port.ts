/** Finds free TCP ports for test programs that need their port number before they start. */
import { createServer, type ListenOptions, type Server } from 'node:net'

/**
 * Below the ports of `Port=auto` and the kernel's ephemeral ports. A unit or an outgoing connection would otherwise take
 * a port before its program listens, or while that program is down.
 */
const [first, count] = [10_000, 10_000]
/** Parallel test processes have neighbouring PIDs; each starts its search at a different port. */
let next = process.pid * 64

/** A port that is unused at the address, and that no running test process has reserved. */
export async function freePort(address = '127.0.0.1'): Promise<number> {
  for (let tries = 0; tries < count; tries += 1) {
    next += 1
    const port = first + (next % count)
    if (await isFree(port, address)) return port
  }
  throw new Error(`no port from ${first} to ${first + count - 1} is free on ${address}`)
}

/** The first of three consecutive free ports, as `fleetctl cluster init` needs them. */
export async function threeFreePorts(address = '127.0.0.1'): Promise<number> {
  for (let tries = 0; tries < count; tries += 1) {
    const port = first + ((next + 1) % (count - 2))
    // Reserve all three before awaiting, because other callers may search for ports meanwhile.
    next += 3
    const areFree = await Promise.all([port, port + 1, port + 2].map((one) => isFree(one, address)))
    if (areFree.every((one) => one)) return port
  }
  throw new Error(`no three ports in a row are free on ${address}`)
}

async function isFree(port: number, host: string): Promise<boolean> {
  // `fetch` and browsers refuse to connect to this one (Fetch standard, "Port blocking"). The list has no higher port.
  if (port === 10_080) return false
  // A program may take seconds to listen. An abstract Unix socket reserves the port against other tests until this
  // process exits. Its name fills `sun_path`, because Node 20 and later versions pad a shorter one differently.
  const path = `\0cluster-test-port-${port}`.padEnd(108, '_')
  if (process.platform === 'linux' && !(await listen({ path }))?.unref()) return false
  const server = await listen({ port, host })
  return server !== undefined && new Promise((resolve) => server.close(() => resolve(true)))
}

/** Listens on the address; undefined if it is in use. */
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

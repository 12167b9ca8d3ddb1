/** Claim: with a cached password, kvd reaches at least 90% of its request rate without authentication. */
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { BenchContext } from '../bench.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'
import { type LoadTarget, openConnection, type RequestMaker, runLoad } from './load.ts'
import { type BenchServer, type ServerCommand, startBenchServer } from './peer.ts'
import { getRequests, type KeySpace, prebuildRequests, putRequests } from './requests.ts'

export type PasswordOptions = {
  readonly space: KeySpace
  readonly connections: number
  readonly seconds: number
  readonly rounds: number
}

/** Measures two servers alternately, one with authentication and one without. Returns the report as Markdown. */
export async function benchPasswordAuth(
  command: ServerCommand,
  { space, connections, seconds, rounds }: PasswordOptions,
  { folder, say }: Pick<BenchContext, 'folder' | 'say'>,
): Promise<string> {
  const base = mkdtempSync(join(folder, 'bench-kv-'))
  const peers: BenchServer[] = []
  const start = async (name: string): Promise<LoadTarget> => {
    const peer = await startBenchServer(command, join(base, name))
    peers.push(peer)
    return peer.target
  }
  try {
    const [open, guarded] = [await start('open'), await start('guarded')]
    await closeToGuests(guarded)
    const rows: string[][] = []
    let failures = 0
    for (const [operation, requests] of Object.entries({ PUT: putRequests, GET: getRequests })) {
      const sides = [
        { target: open, make: prebuildRequests(requests(open, space), space), rates: [] as number[] },
        {
          target: guarded,
          make: prebuildRequests(withPassword(requests(guarded, space)), space),
          rates: [] as number[],
        },
      ]
      // Warm-up: one request per key, so that the keys exist and the password is cached.
      for (const side of sides) await runLoad({ ...side, connections, seconds: 600, requestsMax: space.keys })
      for (let round = 1; round <= rounds; round += 1) {
        for (const side of sides) {
          const result = await runLoad({ ...side, connections, seconds })
          failures += result.failures
          side.rates.push(Math.round(result.requests / result.seconds))
        }
        say(`round ${round} ${operation} without and with a password: ${sides.map(({ rates }) => rates.at(-1))}`)
      }
      const [without = 0, known = 0] = sides.map(({ rates }) => median(rates))
      rows.push([operation, `${without}/s`, `${known}/s`, (known / without).toFixed(2)])
    }
    const what = `${connections} connections, ${rounds} rounds of ${seconds} s; medians; ${failures} failures`
    return `**kvd with users: ${what}**\n\n${table(['', 'no users', 'a known password', 'ratio'], rows)}`
  } finally {
    for (const peer of peers) await peer.stop()
    rmSync(base, { recursive: true, force: true })
  }
}

const withPassword =
  (make: RequestMaker): RequestMaker =>
  (n) =>
    Buffer.from(String(make(n)).replace('\r\n', `\r\nAuthorization: Basic ${btoa('app:bench')}\r\n`))

/**
 * Enables auth, with no rights for guests. The benchmark's user is not root, because root skips the permission lookup.
 */
async function closeToGuests(target: LoadTarget): Promise<void> {
  const wire = await openConnection(target)
  const steps = [
    ['auth/roles/guest', { role: 'guest' }, 201],
    ['auth/roles/app', { role: 'app', permissions: { kv: { read: ['/bench/*'], write: ['/bench/*'] } } }, 201],
    ['auth/users/app', { user: 'app', password: 'bench', roles: ['app'] }, 200],
    ['auth/users/root', { user: 'root', password: 'bench' }, 201],
    ['auth/enable', {}, 200],
    ['keys/bench/guest', {}, 401],
  ] as const
  for (const [path, fields, expected] of steps) {
    const body = JSON.stringify(fields)
    const head = `PUT /v2/${path} HTTP/1.1\r\nHost: ${target.host}\r\nContent-Length: ${body.length}`
    const status = await wire.ask(Buffer.from(`${head}\r\n\r\n${body}`))
    if (status !== expected) throw new Error(`kvd answers ${status} to PUT /v2/${path}, not ${expected}`)
  }
  wire.close()
}

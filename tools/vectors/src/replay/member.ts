/** The store for one case: our servers on free loopback ports, with empty data directories. */
import { mkdtempSync, rmSync } from 'node:fs'
import { Agent } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { clusterTimeoutFlags, soloTimeoutFlags, startCluster, startServer } from '@cluster/conformance/server-process'
import { requireBuilt } from '../programs.ts'
import { isJsonObject, objectsIn, type RecordedCase } from '../recorded-cases.ts'
import { send } from './exchange.ts'
import { pause, withTimeLimit } from './waiting.ts'

export type Member = AsyncDisposable & {
  readonly clientUrl: string
  readonly peerUrl: string
  /** Hex, as the API gives it. */
  readonly id: string
  readonly dataDirectory: string
  /** A folder of the case's own; the data directory is below it. */
  readonly folder: string
  /** Sends SIGTERM, and waits for the process to exit. */
  readonly stop: () => Promise<void>
  readonly hasEnded: () => boolean
}

/** A generous timeout that only guards against hangs: programs start slowly on a busy machine. */
const startLimitMs = 120_000

/**
 * Starts the members that a script needs, and waits until they have published their URLs and serve the auth API.
 * Disposing of the first one removes the folder that they share.
 */
export async function startMembers(command: readonly string[], script: RecordedCase): Promise<readonly Member[]> {
  requireBuilt(command)
  const folder = mkdtempSync(join(tmpdir(), 'cluster-vectors-'))
  const remove = (): void => rmSync(folder, { recursive: true, force: true })
  try {
    const options = { command, folder, startLimitMs, until: 'published' } as const
    const count = Number(script['cluster'] ?? script['members'] ?? 1)
    // A destructive script breaks the quorum and waits for writes to time out, so it keeps the short default timeouts.
    const flags = script['destructive'] === true ? [] : count === 1 ? soloTimeoutFlags : clusterTimeoutFlags
    const servers =
      count === 1 ? [await startServer({ ...options, flags })] : await startCluster(count, { ...options, flags })
    const ids = await memberIds(servers[0]?.clientUrl ?? '')
    return servers.map(({ clientUrl, peerUrl, dataDirectory, stop, hasEnded }, at) => ({
      clientUrl,
      peerUrl,
      dataDirectory,
      folder,
      stop,
      hasEnded,
      id: ids.get(clientUrl) ?? '',
      [Symbol.asyncDispose]: async () => {
        await stop()
        if (at === 0) remove()
      },
    }))
  } catch (error) {
    remove()
    throw error
  }
}

/**
 * Waits until every running member has a leader and has caught up. A recorded command may ask any member, and none
 * lagged during the recording.
 */
export async function waitUntilCaughtUp(members: readonly Member[]): Promise<void> {
  if (members.length === 1) return
  const endMs = performance.now() + startLimitMs
  for (const { clientUrl } of members.filter(({ hasEnded }) => !hasEnded())) {
    while ((await httpGet(clientUrl, '/v2/keys?quorum=true')).status === 500 && performance.now() < endMs)
      await pause(100)
  }
}

/** The member IDs, by client URL. */
async function memberIds(clientUrl: string): Promise<ReadonlyMap<string, string>> {
  const { text } = await httpGet(clientUrl, '/v2/members')
  const parsed: unknown = JSON.parse(text)
  return new Map(
    objectsIn(isJsonObject(parsed) ? parsed : {}, 'members').map((member) => [
      String(member['clientURLs']),
      String(member['id']),
    ]),
  )
}

/** Sends a GET and reads the whole response. */
export async function httpGet(
  baseUrl: string,
  path: string,
): Promise<{ readonly status: number | undefined; readonly text: string; readonly index: number }> {
  const agent = new Agent()
  try {
    const one = send(baseUrl, { method: 'GET', path }, new Map(), agent)
    await withTimeLimit(one.opened, startLimitMs, 'the answer')
    await one.ended
    return { status: one.status(), text: one.text(), index: Number(one.headers()['x-etcd-index'] ?? 0) }
  } finally {
    agent.destroy()
  }
}

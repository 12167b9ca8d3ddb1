/** A real etcd cluster for tests: on loopback, v3 API only, with temporary data directories. */
import { execFile } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { ClientTls } from '@cluster/http'
import { connectEtcd3 } from '@cluster/kv-client/internal'
import { isClusterError, seededRandom, systemClock } from '@cluster/prelude'
import { createEtcdMember, type EtcdMember } from './etcd.ts'
import { freePort } from './free-port.ts'

export type Etcd3Cluster = AsyncDisposable & {
  readonly members: readonly [EtcdMember, ...EtcdMember[]]
  readonly urls: readonly string[]
  /** Kills the members, replaces their data by a snapshot, and starts them. `options` are for `snapshot restore`. */
  readonly restore: (snapshot: string, options: readonly string[]) => Promise<void>
  /** Sends a request that the `Kv` port lacks, such as `/kv/compaction`, through etcd's JSON gateway. */
  readonly admin: (path: string, body: object) => Promise<Readonly<Record<string, unknown>>>
}

export type Etcd3Options = {
  readonly count?: 1 | 3
  readonly flags?: readonly string[]
  /** If set, members serve TLS; the flags name their certificate files. */
  readonly tls?: ClientTls
  /** Whether members speak TLS with each other, too. */
  readonly isTlsBetweenMembers?: boolean
}

/** Starts a cluster and waits until all members serve. */
export async function startEtcd3(options: Etcd3Options = {}): Promise<Etcd3Cluster> {
  const { count = 1, flags = [], tls, isTlsBetweenMembers = false } = options
  const folder = await mkdtemp(join(tmpdir(), 'cluster-etcd3-'))
  const scheme = tls === undefined ? 'http' : 'https'
  const peers: { readonly name: string; readonly url: string; readonly peerUrl: string }[] = []
  for (let at = 0; at < count; at++) {
    const [port, peerPort] = [await freePort(), await freePort()]
    peers.push({
      name: `m${at}`,
      url: `${scheme}://127.0.0.1:${port}`,
      peerUrl: `http${isTlsBetweenMembers ? 's' : ''}://127.0.0.1:${peerPort}`,
    })
  }
  const cluster = peers.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()
  // Long election timeouts, so that a busy host causes no leader change.
  const timeoutFlags = count === 1 ? [] : ['--heartbeat-interval', '300', '--election-timeout', '8000']

  const [first, ...others] = peers.map((peer) =>
    createEtcdMember({
      ...peer,
      cluster,
      folder,
      flags: [...timeoutFlags, ...flags],
      untilItServes: () => untilItServes(peer.url, tls),
    }),
  )
  if (first === undefined) throw new Error('a cluster has a member')
  const members = [first, ...others] as const
  const close = async (): Promise<void> => {
    await Promise.all(members.map((member) => member.kill()))
    await rm(folder, { recursive: true, force: true })
  }
  try {
    await Promise.all(members.map((member) => member.start('kept')))
  } catch (error) {
    await close()
    throw error
  }
  return {
    members,
    urls: members.map(({ url }) => url),
    async restore(snapshot, options) {
      await Promise.all(members.map((member) => member.kill()))
      for (const { name, peerUrl } of peers) {
        await rm(join(folder, name), { recursive: true })
        const member = ['--name', name, '--data-dir', join(folder, name), '--initial-advertise-peer-urls', peerUrl]
        await promisify(execFile)('etcdutl', [
          'snapshot',
          'restore',
          snapshot,
          '--initial-cluster',
          cluster,
          ...member,
          ...options,
        ])
      }
      await Promise.all(members.map((member) => member.start('kept')))
    },
    admin: async (path, body) => {
      const answer = await fetch(`${first.url}/v3${path}`, { method: 'POST', body: JSON.stringify(body) })
      const text = await answer.text()
      if (!answer.ok) throw new Error(`${path}: ${text}`)
      return JSON.parse(text)
    },
    [Symbol.asyncDispose]: close,
  }
}

/** Any answer shows that the member has a leader, including an authentication error. */
async function untilItServes(url: string, tls: ClientTls | undefined): Promise<void> {
  const options = { endpoints: [url], tls, requestTimeoutMs: 5000, clock: systemClock, random: seededRandom(1) }
  await using kv = connectEtcd3(options)
  for (;;) {
    const failure = await kv.get('/any').then(
      () => undefined,
      (error: unknown) => error,
    )
    if (failure === undefined || isClusterError(failure, 'kv/refused')) return
    await systemClock.sleep(50)
  }
}

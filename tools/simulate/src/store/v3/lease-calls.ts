/** Holders of v3 leases and of locks, and clients that ask about leases. */
import { type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import type { ClientStream, V3Endpoint } from './endpoint.ts'
import { GrantedLease, markerKeyOf } from './granted-lease.ts'
import { bytes, type KvCalls, send } from './kv-calls.ts'
import { latin1, within } from './model.ts'

type Renewal = { readonly lease: GrantedLease; readonly sentAtMs: number }
type KeepAlive = { readonly stream: ClientStream<'leaseKeepAlive'>; readonly waiting: Renewal[] }

/** One and a half election timeouts, rounded up. */
const ttlSecondsMin = 2
/** While renewals go through the log, a deadline is in cluster time, and two members may each be 0.75 s off. */
const clockErrorMs = 1_500

export class LeaseCalls {
  readonly #world: SimulationEnvironment
  readonly #kv: KvCalls
  readonly #pickPeer: (of: V3Endpoint) => V3Endpoint | undefined
  /** All holders share one stream to each member. */
  readonly #keepAlives = new Map<V3Endpoint, KeepAlive>()
  #lastId = 0n

  /** @param pickPeer returns a member of the same history; undefined while the clients are idle */
  constructor(world: SimulationEnvironment, kv: KvCalls, pickPeer: (of: V3Endpoint) => V3Endpoint | undefined) {
    this.#world = world
    this.#kv = kv
    this.#pickPeer = pickPeer
  }

  /** Grants a lease, renews it at any member (sometimes at the last moment), and then abandons it. */
  async hold(endpoint: V3Endpoint): Promise<void> {
    const world = this.#world
    const { mvcc } = endpoint.history
    const [id, ttl, sentAtMs] = [++this.#lastId, world.pick([1, 3, 5]), world.timeline.nowMs]
    const granted = await endpoint.call('leaseGrant', { id, ttl })
    if (typeof granted === 'string') return
    if (granted.id !== id || granted.ttl !== Math.max(ttl, ttlSecondsMin))
      violated('answers match the model', `lease ${id} of ${ttl} s is granted as ${granted.id} of ${granted.ttl} s`)
    const lease = new GrantedLease(id, granted.ttl, sentAtMs)
    mvcc.leases.set(id, lease)
    const renewLater = (): void => {
      const lastMomentMs = Math.max(0, lease.heldUntilMs - world.timeline.nowMs + 60 * world.random.next())
      world.timeline.after(world.chance(0.15) ? lastMomentMs : (1000 * lease.ttlSeconds) / 3, () => {
        const at = this.#pickPeer(endpoint)
        if (at === undefined) return
        this.#renew(at, lease)
        if (lease.endedAtMs === undefined && world.chance(0.8)) renewLater()
      })
    }
    renewLater()
    // Another member may not have applied the grant yet.
    const other = this.#pickPeer(endpoint)
    if (other !== undefined && world.chance(0.3)) this.#renew(other, lease)
    await send(endpoint, this.#kv.put(bytes(markerKeyOf(id)), id))
  }

  /** Renews the newest leases, so that several renewals wait on one stream. */
  renewRecent(endpoint: V3Endpoint): void {
    for (const lease of [...endpoint.history.mvcc.leases.values()].slice(-3)) this.#renew(endpoint, lease)
  }

  #renew(endpoint: V3Endpoint, lease: GrantedLease): void {
    const { stream, waiting } = this.#keepAlives.get(endpoint) ?? this.#openKeepAlive(endpoint)
    waiting.push({ lease, sentAtMs: this.#world.timeline.nowMs })
    stream.send({ id: lease.id })
  }

  #openKeepAlive(endpoint: V3Endpoint): KeepAlive {
    const world = this.#world
    const what = `a renewal at ${endpoint.name}`
    const waiting: Renewal[] = []
    const onResponse = ({ id, ttl }: { readonly id: bigint; readonly ttl: number }): void => {
      const { lease, sentAtMs } = waiting.shift() ?? violated('every call gets one answer', `${what} got two`)
      if (id !== lease.id) violated('renewals are answered in order', `${what} of ${lease.id} is answered for ${id}`)
      if (ttl !== 0 && ttl !== lease.ttlSeconds) violated('answers match the model', `${what} of ${id} gives ${ttl} s`)
      lease.reported(what, ttl > 0, sentAtMs, world.timeline.nowMs)
      if (ttl > 0) lease.renewed(sentAtMs)
      world.reach(ttl > 0 ? 'a lease is renewed' : 'a renewal comes too late')
    }
    const onEnd = (): void => void this.#keepAlives.delete(endpoint)
    const stream = endpoint.open('leaseKeepAlive', { onResponse, onEnd }, { stallMsMax: world.pick([0, 100]) })
    this.#keepAlives.set(endpoint, { stream, waiting })
    return { stream, waiting }
  }

  findUnanswered(): string | undefined {
    const [endpoint] = [...this.#keepAlives].find(([, { waiting }]) => waiting.length > 0) ?? []
    return endpoint && `a renewal at ${endpoint.name} gets no answer`
  }
}

const pickRecent = ({ world, history }: V3Endpoint): GrantedLease | undefined =>
  [...history.mvcc.leases.values()].at(world.pick([-1, -1, -2, -3]))

export async function revoke(endpoint: V3Endpoint): Promise<void> {
  const { name, world, history } = endpoint
  const [lease, began, sentAtMs] = [pickRecent(endpoint), history.mvcc.endedAt, world.timeline.nowMs]
  if (lease === undefined) return
  lease.mayEnd = true
  const answer = await endpoint.call('leaseRevoke', { id: lease.id }, { refusals: ['leaseNotFound'] })
  if (typeof answer === 'string') return
  const [what, revision] = [`a revocation at ${name}`, answer.header?.revision ?? 0]
  lease.reported(what, true, sentAtMs, world.timeline.nowMs)
  lease.ended(world.timeline.nowMs)
  history.mvcc.saw(what, began, revision)
  const left = history.mvcc.keysOfLease(lease.id, revision)
  if (left.length > 0) violated('a lease ends with exactly its keys', `${what} of ${lease.id} leaves ${left}`)
}

export async function readTimeToLive(endpoint: V3Endpoint): Promise<void> {
  const { name, world, history } = endpoint
  const [lease, withKeys, sentAtMs] = [pickRecent(endpoint), world.chance(0.7), world.timeline.nowMs]
  if (lease === undefined) return
  const { id, ttlSeconds, heldUntilMs } = lease
  const answer = await endpoint.read('leaseTimeToLive', { id, keys: withKeys })
  if (typeof answer === 'string') return
  const [what, { ttl, grantedTtl, header, keys }] = [`the TTL of lease ${id} at ${name}`, answer]
  lease.reported(what, ttl !== -1, sentAtMs, world.timeline.nowMs)
  if (ttl === -1) return
  const leftMs = heldUntilMs - world.timeline.nowMs - clockErrorMs
  const expected = withKeys ? history.mvcc.keysOfLease(id, header?.revision ?? 0) : []
  const isInRange = ttl >= Math.max(0, Math.floor(leftMs / 1000)) && ttl <= ttlSeconds
  if (!isInRange || grantedTtl !== ttlSeconds || keys.map(latin1).join() !== expected.join())
    violated('answers match the model', `${what} is ${ttl} of ${grantedTtl} s, with the keys [${keys.map(latin1)}]`)
}

export async function listLeases(endpoint: V3Endpoint): Promise<void> {
  const { name, world, history } = endpoint
  const [granted, sentAtMs] = [[...history.mvcc.leases.values()], world.timeline.nowMs]
  const answer = await endpoint.read('leaseLeases', {})
  if (typeof answer === 'string') return
  const listed = new Set(answer.leases.map(({ id }) => id))
  for (const lease of granted)
    lease.reported(`the list at ${name}`, listed.has(lease.id), sentAtMs, world.timeline.nowMs)
}

/** Waits for a lock, and mostly releases it. The holder's key must be the oldest one at the revision of the answer. */
export async function lock(endpoint: V3Endpoint): Promise<void> {
  const { name, world, history } = endpoint
  const [lease, began] = [pickRecent(endpoint), history.mvcc.endedAt]
  if (lease === undefined) return
  const options = { refusals: ['leaseNotFound', 'sessionExpired'], timeoutMs: 4_000 * world.random.next() } as const
  const answer = await endpoint.call('lock', { name: bytes('mutex'), lease: lease.id }, options)
  if (typeof answer === 'string') return
  const revision = answer.header?.revision ?? 0
  history.mvcc.saw(`a lock at ${name}`, began, revision)
  const candidates = within(history.mvcc.keysAt(revision), { key: bytes('mutex/'), rangeEnd: bytes('mutex0') })
  const [oldest] = candidates.sort((one, other) => one.createRevision - other.createRevision)
  if (oldest?.lease !== lease.id || latin1(oldest.key) !== latin1(answer.key))
    violated('a lock has one holder', `${name} gives it to lease ${lease.id} at ${revision}, not to ${oldest?.lease}`)
  world.reach('a lock is acquired')
  await new Promise<void>((resolve) => world.timeline.after(1_000 * world.random.next(), resolve))
  if (world.chance(0.7)) await endpoint.call('unlock', { key: answer.key })
}

/**
 * Simulated holders of leased keys, as fleet's machines, locks and claims are. Each takes a key, renews it at any member
 * (sometimes at the last moment), and then abandons it. A key must not expire while its holder may rely on it.
 */
import { type RunningReplica, submitLeased } from '@cluster/kv-server/internal'
import type { StoreCommand } from '@cluster/kv-store'
import { type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import type { CalledMachine } from './clients.ts'
import type { History } from './history.ts'
import { validFraction } from './v3/granted-lease.ts'

/** One holder's claim on a key, in virtual time. */
type Claim = { readonly history: History; heldUntilMs: number; expiredAtMs?: number }

/** Outside the clients' key space, whose checker expects a watch event for every write. */
const directory = '/4'

export class LeaseClients {
  readonly #world: SimulationEnvironment
  readonly #check: (run: () => void) => void
  readonly #anyMachine: () => CalledMachine
  /** By the key's value. */
  readonly #claims = new Map<string, Claim>()
  /** While set, no key is taken or renewed. */
  isIdle = false

  /** @param check as in `MemberEnvironment` */
  constructor(world: SimulationEnvironment, check: (run: () => void) => void, anyMachine: () => CalledMachine) {
    this.#world = world
    this.#check = check
    this.#anyMachine = anyMachine
  }

  /** Tries to take one of two keys. */
  contend(): void {
    const world = this.#world
    const { replica, history } = this.#anyMachine()
    const [path, ttlSeconds] = [`${directory}/${world.pick(['a', 'b'])}`, world.pick([1, 2, 4])]
    if (this.isIdle || replica === undefined || replica.store.valueOf(path) !== undefined) return
    const value = `holder${this.#claims.size}`
    const claim = { history, heldUntilMs: 0 }
    this.#claims.set(value, claim)
    const compare = { value, index: undefined }
    /** The deadline applies while a member cannot lease, such as one that has not published its version yet. */
    const write = (at: RunningReplica, isRefresh: boolean, onHeld: () => void): void => {
      const deadlineMs = at.nowMs() + 1000 * ttlSeconds
      const command: StoreCommand = isRefresh
        ? { kind: 'compare-and-swap', path, value: '', compare, deadlineMs, isRefresh }
        : { kind: 'create', path, value, isDirectory: false, deadlineMs }
      this.#write(at, { command, ttlSeconds }, value, onHeld)
    }
    const renewLater = (): void => {
      if (world.chance(0.1)) return
      const lastMomentMs = claim.heldUntilMs - world.timeline.nowMs + 60 * world.random.next()
      world.timeline.after(world.chance(0.1) ? Math.max(0, lastMomentMs) : (1000 * ttlSeconds) / 3, renew)
    }
    const renew = (): void => {
      const machine = this.#anyMachine()
      if (this.isIdle || claim.heldUntilMs < world.timeline.nowMs - 3000) return
      if (machine.history === history && machine.replica !== undefined) write(machine.replica, true, () => undefined)
      renewLater()
    }
    write(replica, false, renewLater)
  }

  #write(
    replica: RunningReplica,
    { command, ttlSeconds }: { readonly command: StoreCommand; readonly ttlSeconds: number },
    value: string,
    onHeld: () => void,
  ): void {
    const { timeline, reach } = this.#world
    const untilMs = timeline.nowMs + 1000 * ttlSeconds * validFraction
    submitLeased(replica, { command, ttlSeconds }, (settled) =>
      this.#check(() => {
        const claim = this.#claims.get(value)
        if (claim === undefined || settled.kind === 'failed') return
        if (settled.kind === 'applied' && settled.outcome.kind !== 'changed') return
        if (settled.kind === 'renewed') reach('a key is renewed in memory')
        claim.heldUntilMs = Math.max(claim.heldUntilMs, untilMs)
        checkClaim(value, claim)
        onHeld()
      }),
    )
  }

  /** Notes the expiries that a member applies. */
  watch({ replica, history }: CalledMachine): void {
    replica?.store.watch(directory, { isRecursive: true, isStream: true, fromIndex: 0 }, (watcher) => {
      for (const { action, previous: { value = '' } = {} } of watcher.take()) {
        const claim = this.#claims.get(value)
        if (action !== 'expire' || claim?.history !== history) continue
        claim.expiredAtMs ??= this.#world.timeline.nowMs
        this.#check(() => checkClaim(value, claim))
      }
    })
  }

  /** Describes a leased key or a lease that a member still has. */
  static findUnexpired({ name, replica }: CalledMachine): string | undefined {
    const [lease] = [...(replica?.store.childrenOf(directory) ?? []), ...(replica?.v3.store.leases.keys() ?? [])]
    return lease === undefined ? undefined : `the lease ${lease} at ${name} does not expire`
  }
}

function checkClaim(value: string, { heldUntilMs, expiredAtMs = heldUntilMs }: Claim): void {
  if (expiredAtMs < heldUntilMs)
    violated('no lease expires early', `the key of ${value}, ${(heldUntilMs - expiredAtMs).toFixed(0)} ms early`)
}

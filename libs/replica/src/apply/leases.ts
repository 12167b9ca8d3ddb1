/**
 * Keeps the consensus thread's table of leases in step with the state machine, and answers its reports of due leases
 * with the commands that end them.
 */
import type { DueLease, TrackedLease } from '../consensus/lease-messages.ts'
import { entryHeaderBytes, writeEntryHeader } from '../entry.ts'
import type { Lease } from '../lease.ts'
import type { ZeroCopyCommandCodec } from '../state-machine.ts'
import type { ApplyThreadDeps } from './context.ts'

export type LeaseTrackerOptions<Command> = Pick<ApplyThreadDeps, 'link' | 'timers' | 'time' | 'pipeline'> & {
  readonly codec: ZeroCopyCommandCodec<Command>
  readonly takeLeases: (() => readonly Lease<Command>[]) | undefined
}

type Tracked<Command> = { readonly lease: Lease<Command>; readonly version: number; readonly isPostponed: boolean }

const leasesPerMessage = 1000
const retryMs = 10
const sweepSizeMin = 1024

export class LeaseTracker<Command> {
  readonly #options: LeaseTrackerOptions<Command>
  readonly #tracked = new Map<string, Tracked<Command>>()
  /** The IDs whose state the consensus thread has not been told yet. */
  readonly #unsent = new Set<string>()
  #version = 0
  #sweepSize = sweepSizeMin
  #cancelRetry: (() => void) | undefined

  constructor(options: LeaseTrackerOptions<Command>) {
    this.#options = options
  }

  /** Tracks the leases that the applied entries have granted. */
  update(): void {
    for (const lease of this.#options.takeLeases?.() ?? [])
      if (lease.exists()) this.#track(lease, { isPostponed: false })
    // The state machine does not report the end of a lease, so ended ones are dropped whenever the table has doubled.
    if (this.#tracked.size > this.#sweepSize) {
      for (const [id, { lease }] of this.#tracked) if (!lease.exists()) this.#forget(id)
      this.#sweepSize = Math.max(sweepSizeMin, 2 * this.#tracked.size)
    }
    if (this.#cancelRetry === undefined) this.#send()
  }

  expire(due: readonly DueLease[]): void {
    // An entry that was applied just now may have renewed one of these leases, or have granted its ID again.
    this.update()
    const timeMs = this.#options.time.nowMs()
    for (const [id, version] of due) {
      const tracked = this.#tracked.get(id)
      if (tracked?.version !== version) continue
      const { lease } = tracked
      const command = lease.exists() ? lease.expiry(timeMs) : undefined
      if (command !== undefined) this.#append([id, version], command, timeMs)
      else if (lease.exists()) this.#track(lease, { isPostponed: true })
      else this.#forget(id)
    }
  }

  stop(): void {
    this.#cancelRetry?.()
  }

  #track(lease: Lease<Command>, { isPostponed }: Pick<Tracked<Command>, 'isPostponed'>): void {
    this.#version += 1
    this.#tracked.set(lease.id, { lease, version: this.#version, isPostponed })
    this.#unsent.add(lease.id)
  }

  #forget(id: string): void {
    this.#tracked.delete(id)
    this.#unsent.add(id)
  }

  #append(lease: DueLease, command: Command, timeMs: number): void {
    const { codec, link, pipeline } = this.#options
    const data = new Uint8Array(entryHeaderBytes + codec.encodedSizeMax(command))
    // No caller waits for this entry. With another origin, it is applied like a peer's.
    writeEntryHeader(new DataView(data.buffer), 0, ~pipeline.origin >>> 0, lease[1] >>> 0, timeMs)
    link.trySend({ type: 'expire-lease', lease, data: data.subarray(0, codec.encode(command, data, entryHeaderBytes)) })
  }

  readonly #send = (): void => {
    const { link, timers } = this.#options
    this.#cancelRetry = undefined
    while (this.#unsent.size > 0) {
      const leases: TrackedLease[] = []
      const ended: string[] = []
      for (const id of this.#unsent) {
        const tracked = this.#tracked.get(id)
        if (tracked === undefined) ended.push(id)
        else leases.push([id, tracked.lease.ttlMs, tracked.lease.graceMs, tracked.version, tracked.isPostponed])
        if (leases.length + ended.length === leasesPerMessage) break
      }
      if (!link.trySend({ type: 'track-leases', leases, ended })) {
        this.#cancelRetry = timers.after(retryMs, this.#send)
        return
      }
      for (const id of [...ended, ...leases.map(([id]) => id)]) this.#unsent.delete(id)
    }
  }
}

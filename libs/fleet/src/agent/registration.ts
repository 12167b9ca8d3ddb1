/**
 * Keeps this machine registered: writes its key, and writes it again before it expires. Nothing else of the daemon
 * starts before the first registration. Source: docs/rules/fleet.md §6.4, traps 1, 43, 44.
 */
import type { KvEntry, Revision } from '@cluster/kv'
import { type Clock, createTrigger, isClusterError, jitteredBackoffMs, type Random } from '@cluster/prelude'
import { FleetError } from '../errors.ts'
import type { FleetEvents } from '../events.ts'
import type { ObservedCluster } from '../observed-cluster.ts'
import { decodeMachine, encodeMachine, type MachineObject } from '../registry/codec.ts'
import type { Registry } from '../registry/registry.ts'
import type { StoreHealth } from '../store-health.ts'
import type { Checkpointer } from './checkpoint.ts'

/**
 * `joining`: not registered yet. `displaced`: another live machine has this one's ID, so that this one is not in the
 * cluster, and what is placed on the ID runs there.
 */
export type RegistrationStatus = 'joining' | 'registered' | 'displaced'

/** How long the cluster waits for a daemon that restarts. It may have to read a store, on a machine that is busy upgrading. */
export const restartSeconds = 20

export type Registration = {
  /** Registers and keeps registered until the signal fires. The key is left to expire: see `leave`. */
  readonly run: (signal: AbortSignal) => Promise<void>
  /** Resolves once registered; `false` when the signal fired before. */
  readonly registered: (signal: AbortSignal) => Promise<boolean>
  /** Whether the registration is certain to stand now: the last beat is younger than the TTL. */
  readonly isCurrent: () => boolean
  readonly registrationStatus: () => RegistrationStatus
  /** What the last beat failed with, while none has succeeded since. */
  readonly lastError: () => unknown
  /** Writes the key again now: what the machine says of itself has changed. */
  readonly refresh: () => void
  /** The last beat, after `run`: the key stays for so long, and at least for its TTL. */
  readonly extendTtl: (seconds: number, signal: AbortSignal) => Promise<void>
  /** Removes the key, so that nobody waits for it to expire. */
  readonly deregister: (signal: AbortSignal) => Promise<void>
}

export type RegistrationOptions = {
  readonly registry: Pick<Registry, 'agent' | 'readMachine'>
  /** What the machine says of itself, asked before every beat. */
  readonly machine: () => MachineObject
  readonly ttlSeconds: number
  readonly checkpointer: Checkpointer
  readonly observed: ObservedCluster
  readonly health: StoreHealth
  readonly events: FleetEvents
  readonly clock: Clock
  readonly random: Random
}

export function createRegistration(options: RegistrationOptions): Registration {
  const { registry, machine, ttlSeconds, checkpointer, observed, health, events, clock, random } = options
  const { agent } = registry
  const ttlMs = ttlSeconds * 1000
  const trigger = createTrigger(clock)
  const ownId = machine().id
  let isRegistered = false
  let currentUntilMs = Number.NEGATIVE_INFINITY
  /** A write whose outcome is unknown: the key found afterwards may be ours. */
  let inDoubt: string | undefined
  let refusedSinceMs: number | undefined
  /** When the key that was in the way at first has expired, unless somebody keeps it alive. */
  let expiredMs = 0
  let isDisplaced = false
  let lastError: unknown
  let onRegistered: (() => void)[] = []

  observed.onChange(({ keys }) => {
    const isOwn = keys.some((meaning) => meaning.kind === 'machine' && meaning.machine === ownId)
    if (isOwn && observed.view()?.machines.has(ownId) !== true) trigger.notify()
  })

  const hold = (revision: Revision, askedMs: number, how: 'new' | 'resumed' | 'again' | 'beat' | 'refresh'): void => {
    health.succeeded()
    lastError = undefined
    inDoubt = undefined
    refusedSinceMs = undefined
    isDisplaced = false
    currentUntilMs = askedMs + ttlMs
    checkpointer.update({ presenceRevision: revision })
    // No watch tells of a refresh.
    if (how !== 'refresh') observed.wrote(revision)
    if (how !== 'refresh' && how !== 'beat') events.registered({ machine: ownId, how })
    isRegistered = true
    const waiting = onRegistered
    onRegistered = []
    for (const resolve of waiting) resolve()
  }

  /**
   * Whether the key that stands there was written by this machine, in this or an earlier life of the daemon; or by no
   * machine at all, as each has its key expire: a restored store may hold such a one, and so may a hostile one.
   */
  const isOurs = (found: KvEntry): boolean =>
    found.revision === checkpointer.record().presenceRevision ||
    found.value === inDoubt ||
    found.ttlSeconds === undefined ||
    // The last beat before a restart, if its answer was lost or another store was used meanwhile.
    (found.ttlSeconds > ttlSeconds && found.value === encodeMachine(machine()))

  const heartbeat = async (signal: AbortSignal): Promise<void> => {
    const self = machine()
    const askedMs = clock.monotonicMs()
    try {
      if (isRegistered) {
        // Once nothing was heard for a while a beat is a write that everybody is told of: whose watch still lives hears it.
        const hearsOthers = askedMs - observed.heardAtMs() < ttlMs / 2
        const refreshed = hearsOthers ? await agent.refreshMachine(self, ttlSeconds, signal) : undefined
        if (refreshed?.ok === true) return hold(refreshed.value, askedMs, 'refresh')
        const written = await agent
          .writeMachine(self, ttlSeconds, { kind: 'present' }, signal)
          .catch((error: unknown) => {
            if (!isClusterError(error, 'kv/refused')) throw error
            // A store that is full takes nothing new, but lets stay what is there.
            events.heartbeatFailed(error)
            return agent.refreshMachine(self, ttlSeconds, signal)
          })
        if (written.ok) return hold(written.value, askedMs, 'beat')
      }
      // Not registered yet, or the key has gone: expired during an outage, or deleted by somebody.
      const created = await agent.writeMachine(self, ttlSeconds, { kind: 'absent' }, signal)
      if (created.ok) return hold(created.value, askedMs, isRegistered ? 'again' : 'new')
      health.succeeded()
      const found = created.error.found ?? (await registry.readMachine(ownId, signal))
      if (found !== undefined && isOurs(found)) {
        const asFound = { kind: 'revision', revision: found.revision } as const
        const resumed = await agent.writeMachine(self, ttlSeconds, asFound, signal)
        if (resumed.ok) return hold(resumed.value, askedMs, isRegistered ? 'again' : 'resumed')
      }
      refuse(found)
    } catch (error) {
      health.failed()
      inDoubt = encodeMachine(self)
      throw error
    }
  }

  /** Says once what stands in the way, and once more when it has outlived what a crash can leave behind. */
  const refuse = (found: KvEntry | undefined): void => {
    const nowMs = clock.monotonicMs()
    const isFirst = refusedSinceMs === undefined
    refusedSinceMs ??= nowMs
    if (isFirst) expiredMs = nowMs + Math.max(ttlSeconds, Math.min(found?.ttlSeconds ?? 0, restartSeconds)) * 1000
    const isAlive = nowMs > expiredMs + 1000
    if (isDisplaced || (!isFirst && !isAlive)) return
    isDisplaced = isAlive
    const other = found === undefined ? undefined : decodeMachine(found.value)
    const at = other?.ok === true && other.value.publicIp !== '' ? ` at ${other.value.publicIp}` : ''
    const reason = isAlive
      ? new FleetError('fleet/machine-id-in-use', `another live machine${at} uses the machine ID ${ownId}`, {
          hint: 'give this machine an ID of its own: rm /etc/machine-id, systemd-machine-id-setup, reboot',
        })
      : new FleetError('fleet/machine-id-in-use', `a key of machine ${ownId}${at} stands in the registry`, {
          hint: `if it is of an earlier run of this daemon it expires within ${Math.round((expiredMs - nowMs) / 1000)} s`,
        })
    lastError = reason
    events.registrationRefused({ machine: ownId, reason: `${reason.message}; ${reason.hint}` })
  }

  const isCurrent = (): boolean => isRegistered && refusedSinceMs === undefined && clock.monotonicMs() < currentUntilMs

  return {
    async run(signal) {
      let failures = 0
      while (!signal.aborted) {
        let waitMs: number
        try {
          await heartbeat(signal)
          failures = 0
          waitMs = refusedSinceMs === undefined ? ttlMs / 3 : 1000
        } catch (error) {
          if (signal.aborted) return
          lastError = error
          if (failures === 0) events.heartbeatFailed(error)
          failures += 1
          // As long as the key stands, a beat in time saves it; after that there is no hurry.
          const maxMs = clock.monotonicMs() < currentUntilMs ? 500 : 2000
          waitMs = jitteredBackoffMs({ initialMs: 250, maxMs }, failures, random)
        }
        await trigger.wait(waitMs, signal)
      }
    },
    registered(signal) {
      if (isRegistered) return Promise.resolve(true)
      return new Promise((resolve) => {
        onRegistered.push(() => resolve(true))
        signal.addEventListener('abort', () => resolve(false), { once: true })
        if (signal.aborted) resolve(false)
      })
    },
    registrationStatus: () => (isDisplaced ? 'displaced' : isRegistered ? 'registered' : 'joining'),
    isCurrent,
    lastError: () => lastError,
    refresh: trigger.notify,
    async extendTtl(seconds, signal) {
      if (!isCurrent()) return
      const written = await agent.writeMachine(machine(), Math.max(seconds, ttlSeconds), { kind: 'present' }, signal)
      if (written.ok) checkpointer.update({ presenceRevision: written.value })
    },
    deregister: (signal) => agent.removeMachine(ownId, signal),
  }
}

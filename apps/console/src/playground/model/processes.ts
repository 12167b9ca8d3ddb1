/**
 * What the programs of the playground's units do, since the fake systemd starts none: they log, use some memory, take a
 * moment to become ready, and fail if their unit file names a host below `.invalid`.
 */

import type { FleetOptions } from '@cluster/fleet'
import { type Clock, createChannel, getOrCreate } from '@cluster/prelude'
import type { FakeSystemd, HealthScript } from '@cluster/testing/internal'
import { type JournalEntry, SystemdError } from '@cluster/unit-manager'
import { simulateUsage } from './usage.ts'

/** The programs of one machine, and their journal. */
export type Processes = {
  /** Lets one second pass. */
  readonly tick: () => void
  readonly health: HealthScript
  readonly streamPorts: NonNullable<FleetOptions['streamPorts']>
  /** Ends the unit's main process with SIGSEGV, after it has logged `message`. */
  readonly crash: (unit: string, message: string) => void
}

const warmUpMs = 3000
const linesMax = 1000
const [errorPriority, warningPriority, infoPriority] = [3, 4, 6]

const unresolvedHost = (unitText: string): string | undefined =>
  unitText.includes('.invalid') ? /[\w.-]{1,63}\.invalid\b/.exec(unitText)?.[0] : undefined

/** The programs of the units that `systemd` runs. */
export function createProcesses(systemd: FakeSystemd, clock: Clock): Processes {
  const journals = new Map<string, JournalEntry[]>()
  /** The invocation of each unit that ran at the last tick. */
  const running = new Map<string, string | undefined>()
  const followers = new Set<(entry: JournalEntry) => void>()
  let count = 0

  function write(unit: string, entry: Pick<JournalEntry, 'message' | 'priority' | 'program' | 'pid'>): void {
    const journal = getOrCreate(journals, unit, () => [])
    // Readers go on from the time of the last line, so no two lines may have the same.
    const timeMs = Math.max(clock.nowMs(), (journal.at(-1)?.timeMs ?? 0) + 1)
    const written = { ...entry, unit, timeMs, invocationId: systemd.runtimeOf(unit)?.invocationId }
    if (journal.push(written) > linesMax) journal.shift()
    for (const follower of followers) follower(written)
  }
  const announce = (unit: string, message: string, priority = infoPriority): void =>
    write(unit, { message, priority, program: 'systemd', pid: 1 })
  function say(unit: string, message: string, priority = infoPriority): void {
    write(unit, { message, priority, program: programOf(unit), pid: systemd.runtimeOf(unit)?.mainPid })
    if (priority <= errorPriority) systemd.say(unit, message)
  }
  function end(unit: string, exit: Parameters<FakeSystemd['crash']>[1], status: string): void {
    announce(unit, `${unit}: Main process exited, ${status}`, warningPriority)
    running.delete(unit)
    systemd.crash(unit, exit)
  }
  const ageMs = (unit: string): number => clock.nowMs() - (systemd.runtimeOf(unit)?.startedAtMs ?? clock.nowMs())

  function run(unit: string): void {
    const { invocationId, mainPid } = systemd.runtimeOf(unit) ?? {}
    const text = systemd.startedTextOf(unit) ?? ''
    const host = unresolvedHost(text)
    if (running.get(unit) !== invocationId) {
      running.set(unit, invocationId)
      announce(unit, `Started ${unit}.`)
      if (mainPid !== undefined) say(unit, `${programOf(unit)} ${/VERSION=(\S+)/.exec(text)?.[1] ?? '1.0'} is starting`)
    } else if (mainPid !== undefined && host !== undefined) {
      say(unit, `cannot connect to ${host}: no such host`, errorPriority)
      if (!/^HealthCheck=/m.test(text)) end(unit, { kind: 'exited', status: 1 }, 'code=exited, status=1/FAILURE')
    } else if (mainPid !== undefined) say(unit, ...routineLine(++count, /^Port=/m.test(text)))
  }

  return {
    tick() {
      const up = systemd.upNames()
      for (const unit of running.keys()) {
        if (up.includes(unit)) continue
        running.delete(unit)
        announce(unit, `Stopped ${unit}.`)
      }
      for (const unit of up) run(unit)
    },
    health: ({ unit, text }) => {
      if (ageMs(unit) < warmUpMs) return 'connection refused'
      return unresolvedHost(text) && 'GET /healthz: 500'
    },
    streamPorts: {
      async *scanLog({ units, invocation, order, sinceMs = 0, untilMs = Number.POSITIVE_INFINITY }, signal) {
        const past = units
          .flatMap((unit) => journals.get(unit) ?? [])
          .filter(({ timeMs }) => timeMs >= sinceMs && timeMs <= untilMs)
          .filter(({ invocationId }) => invocation === undefined || invocationId === invocation)
          .sort((one, other) => one.timeMs - other.timeMs)
        const news = createChannel<readonly JournalEntry[]>()
        const follower = (entry: JournalEntry): void => void (units.includes(entry.unit) && news.send([entry]))
        void news.send(order === 'newest-first' ? past.reverse() : past)
        if (order === 'follow' && !signal.aborted) followers.add(follower)
        else news.close()
        signal.addEventListener('abort', news.close)
        try {
          yield* news
        } finally {
          followers.delete(follower)
        }
      },
      readUsage: async () => simulateUsage(systemd, clock.nowMs()),
      openSession: () => Promise.reject(new SystemdError('systemd/refused', 'the playground runs no programs')),
    },
    crash(unit, message) {
      say(unit, message, errorPriority)
      end(unit, { kind: 'killed', signal: 11 }, 'code=killed, status=11/SEGV')
    },
  }
}

const programOf = (unit: string): string => unit.replace(/[@.].*/, '')

const paths = ['/', '/cart', '/products/1042', '/search?q=lamp', '/products/77', '/checkout', '/account']

const coloured = (code: number, text: string): string => `\u001b[${code}m${text}\u001b[0m`

function routineLine(count: number, isServer: boolean): readonly [message: string, priority: number] {
  const tookMs = 3 + ((count * 37) % 91)
  const path = paths[tookMs % paths.length]
  if (!isServer) return [`batch ${4000 + count} done in ${tookMs} ms`, infoPriority]
  if (tookMs > 90) return [`slow request: GET ${path} took ${tookMs * 13} ms`, warningPriority]
  const status = tookMs % 17 === 0 ? coloured(33, '404') : coloured(32, '200')
  return [`${coloured(36, 'GET')} ${path} ${status} ${coloured(2, `${tookMs} ms`)}`, infoPriority]
}

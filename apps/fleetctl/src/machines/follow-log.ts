/** `journal --follow`: follows the logs of units, and switches machines when a unit is rescheduled. */

import { exitCodes, isInterruption } from '@cluster/cli'
import { type LogLocation, locateLogs, type MachinesById, machineLabel } from '@cluster/fleet-ops/internal'
import { isClusterError } from '@cluster/prelude'
import type { FleetContext } from '../context.ts'
import { printStderr } from '../print/messages.ts'
import { sshFailedExitCode } from './run-on-machine.ts'
import { type LogRequest, printUnitLog } from './unit-log.ts'

/** How often to check where the units run. */
const lookAgainMs = 1000
/** Reconnect after an SSH failure only if the connection had lasted this long. */
const connectedMs = 3000
/** After a move, request lines from this much earlier, to allow for clock skew between machines. */
const clockSkewMs = 5000

type End = { readonly kind: 'exit'; readonly code: number } | { readonly kind: 'error'; readonly error: unknown }

type Reader = {
  readonly place: LogLocation
  readonly startedMs: number
  /** Stops following this log, and waits until its stream has ended. */
  readonly stop: () => Promise<void>
  /** Set when this log stream has ended. */
  end?: End
}

/** Prints new lines until the signal fires or the units are destroyed. Returns the exit code. */
export async function followLogs(
  context: FleetContext,
  units: readonly string[],
  request: LogRequest,
): Promise<number> {
  const { clock, signal } = context
  const readers = new Map<string, Reader>()
  let machines: MachinesById = new Map()
  let seenMs: number | undefined
  try {
    for (;;) {
      const places = [...readers.values()].map(({ place }) => place)
      const seen = await locateLogs(context, units, places).catch((error: unknown) => {
        // If an earlier lookup of the units' machines succeeded, keep following those logs while fleetd is unreachable.
        if (seenMs === undefined || isInterruption(error) || !isClusterError(error)) throw error
        return undefined
      })
      if (seen !== undefined) {
        machines = new Map([...machines, ...seen.machines])
        const wanted = new Map(seen.places.map((place) => [keyOf(place), place]))
        for (const [key, { place, stop }] of readers) {
          if (wanted.has(key)) continue
          await stop()
          readers.delete(key)
          if (!seen.machines.has(place.machineId))
            printStderr(context, `${machineLabel(place.machineId, machines)} is lost`)
        }
        for (const [key, place] of wanted) {
          if (readers.has(key)) continue
          if (seenMs !== undefined)
            printStderr(context, `${place.unit} runs on ${machineLabel(place.machineId, machines)} from here on`)
          const { lines: _, ...all } = request
          const asked = seenMs === undefined ? request : { ...all, sinceMs: seenMs - clockSkewMs }
          readers.set(key, read(context, place, asked))
        }
        if (seen.areGone) {
          printStderr(context, `${units.join(' ')}: destroyed`)
          return exitCodes.done
        }
        seenMs = clock.nowMs()
      }
      await clock.sleep(lookAgainMs, signal)
      signal.throwIfAborted()
      const ends = [...readers].flatMap(([key, { end, startedMs }]) => {
        if (end?.kind === 'error') throw end.error
        const isBrokenOff = end?.code === sshFailedExitCode && clock.monotonicMs() - startedMs >= connectedMs
        if (isBrokenOff) readers.delete(key)
        return end === undefined || isBrokenOff ? [] : [end.code]
      })
      if (readers.size > 0 && ends.length === readers.size) return ends.find((code) => code !== 0) ?? exitCodes.done
    }
  } finally {
    await Promise.all([...readers.values()].map(({ stop }) => stop()))
  }
}

const keyOf = ({ unit, machineId }: LogLocation): string => `${unit} ${machineId}`

function read(context: FleetContext, place: LogLocation, request: LogRequest): Reader {
  const stopping = new AbortController()
  const signal = AbortSignal.any([context.signal, stopping.signal])
  const ended = printUnitLog({ ...context, signal }, place, request).then(
    (code) => {
      reader.end = { kind: 'exit', code }
    },
    (error: unknown) => {
      reader.end = { kind: 'error', error }
    },
  )
  const stop = (): Promise<void> => {
    stopping.abort()
    return ended
  }
  const reader: Reader = { place, startedMs: context.clock.monotonicMs(), stop }
  return reader
}
